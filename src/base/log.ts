/**
 * The logger that every folder takes as a dependency; node/ implements it with pino. Messages are
 * constant strings, details go into fields with snake_case keys. A user's key belongs in a field named
 * `…_key`, or in a text in one of the forms that `withoutKeysIn` hides.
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

export const HIDDEN_KEY = "?";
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

/** Returns a text with ? instead of keys, for `security.redact-info-log`. */
export const withoutKeysIn = (text: string): string =>
  text.replace(KEYS_IN_TEXT, (found) => found.replace(HEX, HIDDEN_KEY));

const ignore = (): void => {};

/** Discards everything; the default of tests. */
export const NULL_LOGGER: Logger = {
  debug: ignore,
  info: ignore,
  warn: ignore,
  error: ignore,
  child: () => NULL_LOGGER,
};
