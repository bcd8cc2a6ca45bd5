/** Adapts an application's logger: `console`, pino, or any object with the same methods. */
import { FUNCTION, type LogFields, type Logger, type OptionKind } from "../base/index.js";

const LEVELS = ["debug", "info", "warn", "error"] as const;

/** Takes a message, fields and an error. The methods of pino, which take the fields first, are also accepted. */
type LogMethod = (...given: never[]) => void;

/** `console`, a pino logger, or any object with the methods debug, info, warn and error. */
export type AnyLogger = Readonly<Record<(typeof LEVELS)[number], LogMethod>>;

export const LOGGER: OptionKind = {
  expected: "console, a pino logger, or an object with the methods debug, info, warn and error",
  accepts: (given) =>
    (typeof given === "object" || typeof given === "function") &&
    given !== null &&
    LEVELS.every((name) => FUNCTION.accepts((given as Record<string, unknown>)[name])),
};

type Anything = (...given: unknown[]) => void;
type Write = (message: string, fields: LogFields, error: unknown) => void;

/** Returns the client's logger on top of the application's. */
export function loggerOver(given: AnyLogger): Logger {
  const isPino = "bindings" in given && "isLevelEnabled" in given;
  if (!isPino && "child" in given) return given as unknown as Logger;
  const at = (level: (typeof LEVELS)[number]): Write => {
    // Looked up for each line: pino replaces its methods when its level changes.
    const write = (...line: unknown[]): void => (given[level] as Anything).apply(given, line);
    if (isPino) return (message, fields, err) => write(err ? { ...fields, err } : fields, message);
    return (message, fields, error) => {
      const details = [Object.keys(fields).length > 0 ? fields : undefined, error];
      write(message, ...details.filter((detail) => detail !== undefined));
    };
  };
  const writes = { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
  return withFields(writes, {});
}

function withFields(writes: Record<(typeof LEVELS)[number], Write>, own: LogFields): Logger {
  const at =
    (write: Write): Logger["info"] =>
    (message, fields, error) =>
      write(message, { ...own, ...fields }, error);
  return {
    debug: at(writes.debug),
    info: at(writes.info),
    warn: at(writes.warn),
    error: at(writes.error),
    child: (fields) => withFields(writes, { ...own, ...fields }),
  };
}
