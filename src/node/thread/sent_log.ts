/** The log and the errors of a node, as messages to the program. */
import { errorMessage, type LogFields, type Logger, TikvError } from "../../base/index.js";
import type { SentError, SentLine } from "./protocol.js";

export type LineSink = (line: SentLine) => void;

export function sentError(error: unknown): SentError {
  return {
    code: error instanceof TikvError ? error.code : undefined,
    message: errorMessage(error),
    stack: error instanceof Error ? error.stack : undefined,
  };
}

/** Returns a logger that passes each line to the sink of the moment, if there is one. */
export function sendingLogger(
  sink: (level: SentLine["level"], component: unknown) => LineSink | undefined,
  own: LogFields = {},
): Logger {
  const at =
    (level: SentLine["level"]): Logger["info"] =>
    (message, fields, error) =>
      sink(
        level,
        fields?.component ?? own.component,
      )?.({
        kind: "log",
        level,
        message,
        fields: { ...own, ...fields },
        error: error === undefined ? undefined : sentError(error),
      });
  return {
    debug: at("debug"),
    info: at("info"),
    warn: at("warn"),
    error: at("error"),
    child: (fields) => sendingLogger(sink, { ...own, ...fields }),
  };
}
