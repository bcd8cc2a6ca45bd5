/**
 * `security.redact-info-log`. Keys are hidden where a line enters the log, because the same texts go to clients, who
 * need the keys, and because a store logs texts that PD has written.
 */
import { errorMessage, type LogFields, type Logger } from "../../base/index.js";

const HIDDEN = "?";
const HEX = /\b(?:[0-9a-f]{2})+\b/gi;
/** A text names a key in hex, in one of these forms. */
const KEY_FORMS = [
  // key 6B, start_key:"6B"
  /key:? ?"?[0-9a-f]+\b/,
  // range [6B, 6C), keys ["6b", "")
  /(?:range|bound|keys):? ?\["?[0-9a-f]*"?, "?[0-9a-f]*"?\)/,
  /Some\("[0-9a-f]+"\)/,
];
const KEYS_IN_TEXT = new RegExp(KEY_FORMS.map(({ source }) => source).join("|"), "gi");

const hiddenIn = (text: string): string => text.replace(KEYS_IN_TEXT, (found) => found.replace(HEX, HIDDEN));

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
  if (typeof value === "string") return hiddenIn(value);
  if (!(value instanceof Error)) return value;
  const text = errorText(value);
  const hidden = hiddenIn(text);
  // The stack and the properties of the original would show the key too.
  return hidden === text ? value : new Error(hidden);
}

function hiddenFields(fields: LogFields): LogFields {
  const hide = (name: string, value: unknown): unknown =>
    name.endsWith("_key") && value !== "" ? HIDDEN : hiddenValue(value);
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, hide(name, value)]));
}

/** Returns a logger that passes each line to `logger` with ? instead of keys. */
export function withoutKeys(logger: Logger): Logger {
  const at =
    (level: Exclude<keyof Logger, "child">): Logger["info"] =>
    (message, fields, error) =>
      logger[level](hiddenIn(message), fields && hiddenFields(fields), hiddenValue(error));
  return {
    debug: at("debug"),
    info: at("info"),
    warn: at("warn"),
    error: at("error"),
    child: (fields) => withoutKeys(logger.child(hiddenFields(fields))),
  };
}
