/**
 * Warns a program of dangers to its data. One such danger is an exit without close() while the continuous backup is
 * behind, so this file also lets the backup catch up before the exit.
 */
import { type LogFields, type Logger, NULL_LOGGER } from "../base/index.js";
import { startInterval } from "../base/timers/index.js";
import { WARNING_NAME } from "../client/internal.js";

const HOLD_MS = 60_000;

/**
 * Emits a process warning, so that a program without a logger also learns that its data is less safe than it asked for.
 */
export function warnProgram(message: string, fields: LogFields = {}): void {
  process.emitWarning(warningText(message, fields), WARNING_NAME);
}

function warningText(message: string, { path, reason, target }: LogFields): string {
  const place = target ? ` (target ${target})` : path ? ` (${path})` : "";
  return `${message}${reason ? `: ${reason}` : ""}${place}`;
}

/** A client whose store runs in this process and has a continuous backup. */
export interface BackedUpClient {
  readonly log: Logger;
  /** A counter that grows with each request to the store. */
  requests(): number;
  /** Resolves to whether the backup has all commits so far. If not, a warning has been given. */
  catchUp(): Promise<boolean>;
}

/** For each client, its request counter at the start of the last catch-up, or "told" if that failed with a warning. */
const clients = new Map<BackedUpClient, number | "told" | undefined>();

function isBehind(client: BackedUpClient): boolean {
  const known = clients.get(client);
  return known !== "told" && known !== client.requests();
}

/** Closes nothing, because other listeners may still use the client. If they do, "beforeExit" fires again. */
function onBeforeExit(): void {
  for (const client of [...clients.keys()].filter(isBehind)) {
    const hold = startInterval(() => {}, HOLD_MS);
    const requests = client.requests();
    void client.catchUp().then((isDone) => {
      if (clients.has(client)) clients.set(client, isDone ? requests : "told");
      hold.stop();
    });
  }
}

function onExit(): void {
  const message = "the continuous backup may lack the last changes until the next start";
  const fields = { reason: "the process is exiting before close() has finished" };
  for (const { log } of [...clients.keys()].filter(isBehind)) {
    // process.emitWarning() defers to the next tick, which never comes during "exit".
    const warning = Object.assign(new Error(warningText(message, fields)), { name: WARNING_NAME });
    if (log === NULL_LOGGER) process.emit("warning", warning);
    else log.warn(message, fields);
  }
}

/** Lets the backup catch up when the event loop runs out of work. Returns a function that unregisters the client. */
export function catchUpAtExit(client: BackedUpClient): () => void {
  if (clients.size === 0) process.on("beforeExit", onBeforeExit).on("exit", onExit);
  clients.set(client, undefined);
  return () => {
    if (clients.delete(client) && clients.size === 0) process.off("beforeExit", onBeforeExit).off("exit", onExit);
  };
}
