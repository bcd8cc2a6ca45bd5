/** What all members agree on about holding GC back: the ids of special barriers, and how long a read counts. */

/** The longest pause between two requests after which a reader without a barrier still holds GC back. */
export const READ_PAUSE_MAX_MS = 5 * 60_000;

/** The service whose safe point is the txn safe point itself. */
export const GC_WORKER_SERVICE_ID = "gc_worker";

/** The service whose safe point follows the log of a continuous backup. */
export const BACKUP_SERVICE_ID = "rutile-backup";

/** The service whose safe point holds for all keyspaces. */
export const GLOBAL_SERVICE_ID = "native_br";

/**
 * Returns the id under which PD keeps a barrier of a client with limited rights, so that such a client
 * reaches nobody else's. `client` has no parenthesis.
 */
export function clientBarrierId(id: string, client: string): string {
  return `${id} (of ${client})`;
}

/** Returns whether `clientBarrierId` has made this id. */
export function isClientBarrierId(id: string): boolean {
  return / \(of [^()]+\)$/.test(id);
}
