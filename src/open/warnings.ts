/**
 * What a program hears of dangers to its data, and what happens to its continuous backup when it ends without
 * close().
 */
import { type LogFields, type Logger, NULL_LOGGER } from "../base/index.js";
import { startInterval } from "../base/timers/index.js";
import { WARNING_NAME } from "../client/internal.js";

const HOLD_MS = 60_000;

/** A program without a log must hear too that its data is less safe than it has asked for. */
export function warnProgram(message: string, fields: LogFields = {}): void {
  process.emitWarning(warningText(message, fields), WARNING_NAME);
}

function warningText(message: string, { path, reason, target }: LogFields): string {
  const place = target ? ` (target ${target})` : path ? ` (${path})` : "";
  return `${message}${reason ? `: ${reason}` : ""}${place}`;
}

/** A client of a store of this process that runs a continuous backup. */
export interface BackedUpClient {
  readonly log: Logger;
  /** Grows with each request to the store. */
  requests(): number;
  /** Resolves to whether the backup has all commits so far. It has warned if not. */
  catchUp(): Promise<boolean>;
}

/** For each client, its requests when a catch-up began; "told" after one that has failed. */
const clients = new Map<BackedUpClient, number | "told" | undefined>();

function isBehind(client: BackedUpClient): boolean {
  const known = clients.get(client);
  return known !== "told" && known !== client.requests();
}

/** It closes nothing, because other listeners may go on with the client. Then the event comes again. */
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
    // emitWarning waits for a tick that never comes.
    const warning = Object.assign(new Error(warningText(message, fields)), { name: WARNING_NAME });
    if (log === NULL_LOGGER) process.emit("warning", warning);
    else log.warn(message, fields);
  }
}

/** Lets the backup catch up when the process runs out of work. Returns what undoes this. */
export function catchUpAtExit(client: BackedUpClient): () => void {
  if (clients.size === 0) process.on("beforeExit", onBeforeExit).on("exit", onExit);
  clients.set(client, undefined);
  return () => {
    if (clients.delete(client) && clients.size === 0) process.off("beforeExit", onBeforeExit).off("exit", onExit);
  };
}
