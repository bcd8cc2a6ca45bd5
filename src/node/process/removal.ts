/**
 * The end of a store that was removed from its cluster. An operator has asked for it and no restart can
 * undo it, so a process of its own exits 0: after a failure, systemd and Docker would start it again
 * for ever.
 */
import { TikvError } from "../../base/index.js";
import type { Environment } from "./environment.js";
import { Shutdown } from "./shutdown.js";

/** How the last line of such a process begins (cli/exit.ts), by which `up` knows it. */
export const REMOVED_TEXT = "this store was removed from the cluster";

/** Returns whether `error` is PD's answer to a store that was removed. */
export function isRemoval(error: unknown): error is TikvError {
  return error instanceof TikvError && error.code === "RUTILE:Store:Tombstone";
}

/** Stops the parts of the store in order, then ends the process. */
export async function leave(env: Environment, removal: TikvError): Promise<void> {
  if (env.shutdown.isRunning) return;
  env.logger.warn(`${REMOVED_TEXT}, stopping`, {}, removal);
  await env.shutdown.run();
  env.options.onRemoved(removal);
}

/**
 * Starts the store of a process that has PD too. The other stores need that PD, so a removal stops the
 * store alone and calls `onRemoved`. Returns undefined if that happens during the start.
 */
export async function startBesidePd<Store>(
  env: Environment,
  graceMs: number,
  start: (env: Environment) => Promise<Store>,
  onRemoved: () => void,
): Promise<Store | undefined> {
  const shutdown = new Shutdown(env.logger, graceMs);
  const { signal } = shutdown;
  env.shutdown.add("parts of the store", async () => {
    if (!(await shutdown.run())) throw new Error("the store did not stop cleanly");
  });
  let leaving: Promise<void> | undefined;
  const fatal = (error: unknown): void => {
    if (isRemoval(error)) leaving ??= shutdown.run().then(onRemoved);
    else if (leaving === undefined) env.fatal(error);
    else env.logger.warn("error while stopping", {}, error);
  };
  try {
    const store = await start({
      ...env,
      shutdown,
      signal,
      fatal,
      metrics: env.metrics.until(signal),
    });
    if (leaving === undefined) return store;
  } catch (error) {
    if (leaving === undefined && !isRemoval(error)) throw error;
    fatal(error);
  }
  await leaving;
  return undefined;
}
