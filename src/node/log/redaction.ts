/**
 * `security.redact-info-log`. Keys are hidden where a line enters the log, because the same texts go to clients, who
 * need the keys, and because a store logs texts that PD has written.
 */
import { errorMessage, HIDDEN_KEY, type LogFields, type Logger, withoutKeysIn } from "../../base/index.js";

/** Returns an error with its causes, innermost last. */
export function errorText(error: unknown): string {
  const parts = [errorMessage(error)];
  let cause = error instanceof Error ? error.cause : undefined;
  for (let depth = 0; cause !== undefined && depth < 4; depth++) {
    const text = errorMessage(cause);
    if (!parts.includes(text)) parts.push(text);
    cause = cause instanceof Error ? cause.cause : undefined;
  }
  return parts.join(": ");
}

function hiddenValue(value: unknown): unknown {
  if (typeof value === "string") return withoutKeysIn(value);
  if (!(value instanceof Error)) return value;
  const text = errorText(value);
  const hidden = withoutKeysIn(text);
  // The stack and the properties of the original would show the key too.
  return hidden === text ? value : new Error(hidden);
}

function hiddenFields(fields: LogFields): LogFields {
  const hide = (name: string, value: unknown): unknown =>
    name.endsWith("_key") && value !== "" ? HIDDEN_KEY : hiddenValue(value);
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, hide(name, value)]));
}

/** Returns a logger that passes each line to `logger` with ? instead of keys. */
export function withoutKeys(logger: Logger): Logger {
  const at =
    (level: Exclude<keyof Logger, "child">): Logger["info"] =>
    (message, fields, error) =>
      logger[level](withoutKeysIn(message), fields && hiddenFields(fields), hiddenValue(error));
  return {
    debug: at("debug"),
    info: at("info"),
    warn: at("warn"),
    error: at("error"),
    child: (fields) => withoutKeys(logger.child(hiddenFields(fields))),
  };
}
