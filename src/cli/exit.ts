/**
 * Exit codes, and how a failure is reported: one clear line on stderr, never a stack trace first.
 */
import { AssertionError, ERROR_CODES, errorMessage, TikvError, withoutKeysIn, withoutSecrets } from "../base/index.js";

/** 130 and 143 stand for a second SIGINT or SIGTERM, which ends a stop that is under way. */
export const EXIT = { ok: 0, failed: 1, usage: 2 } as const;

let shown = (text: string): string => text;

/** The last words of a server go where its log goes, so they hide keys if the log does. */
export function hideKeysOnExit(): void {
  shown = withoutKeysIn;
}

/**
 * Returns the line that reports `error`: what, where, and what to do unless the message says so.
 */
function failureLine(error: unknown): string {
  const message = shown(withoutSecrets(errorMessage(error)).split("\n", 1)[0] as string);
  if (!(error instanceof TikvError) || message.includes(";")) return message;
  return `${message}; ${ERROR_CODES[error.code].remedy}`;
}

/**
 * Ignores closed output pipes: a command ends normally when its reader has read enough, as `head`
 * does, and a server keeps running. Any other output error ends the process.
 */
export function tolerateClosedPipes(): void {
  for (const stream of [process.stdout, process.stderr]) {
    stream.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code !== "EPIPE" && error.code !== "ERR_STREAM_DESTROYED") exitFailed(error);
    });
  }
}

/** Prints the failure and exits 1. A bug of this program also prints where it happened. */
export function exitFailed(error: unknown): never {
  console.error(`rutile: ${failureLine(error)}`);
  const isBug = error instanceof AssertionError || error instanceof TypeError;
  if (isBug && error.stack !== undefined) console.error(shown(withoutSecrets(error.stack)));
  process.exit(EXIT.failed);
}

/** Says that PD has removed this store or host, and exits 0, so that no supervisor starts it again. */
export function exitRemoved(removal: unknown): never {
  const isHost = removal instanceof TikvError && removal.code === "RUTILE:Host:Removed";
  console.error(`rutile: this ${isHost ? "host" : "store"} was removed from the cluster: ${failureLine(removal)}`);
  process.exit(EXIT.ok);
}
