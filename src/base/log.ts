/**
 * The logger that every folder takes as a dependency; node/ implements it with pino. Messages are
 * constant strings, details go into fields with snake_case keys. A user's key belongs in a field named
 * `…_key`, or in a text in one of the forms that node/log/redaction.ts hides.
 */
import { AssertionError } from "./assert.js";

export type LogFields = Readonly<Record<string, unknown>>;

export interface Logger {
  debug(message: string, fields?: LogFields, error?: unknown): void;
  info(message: string, fields?: LogFields, error?: unknown): void;
  warn(message: string, fields?: LogFields, error?: unknown): void;
  error(message: string, fields?: LogFields, error?: unknown): void;
  /** Returns a logger that adds `fields` to each line. */
  child(fields: LogFields): Logger;
}

/**
 * Logs `error` if it is a failed assertion. For handlers that must not throw: an uncaught error in a
 * client would end its user's program, and a server owes its caller an answer.
 */
export function logAssertion(logger: Logger | undefined, error: unknown): void {
  if (error instanceof AssertionError) logger?.error("an assertion failed", {}, error);
}

const ignore = (): void => {};

/** Discards everything; the default of tests. */
export const NULL_LOGGER: Logger = {
  debug: ignore,
  info: ignore,
  warn: ignore,
  error: ignore,
  child: () => NULL_LOGGER,
};
