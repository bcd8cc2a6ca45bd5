/**
 * The end of a store that was removed from its cluster. An operator has asked for it and no restart can
 * undo it, so a process of its own exits 0: after a failure, systemd and Docker would start it again
 * for ever.
 */
import { logAssertion, TikvError } from "../../base/index.js";
import type { Environment } from "./environment.js";
import { Shutdown } from "./shutdown.js";

/** How the last line of such a process begins (cli/exit.ts), by which `up` knows it. */
export const REMOVED_TEXT = "this store was removed from the cluster";

/** Returns whether `error` is PD's answer to a store that was removed. */
export function isRemoval(error: unknown): error is TikvError {
  return error instanceof TikvError && error.code === "RUTILE:Store:Tombstone";
}

/** Returns whether `error` says that the cluster has retired this whole host. */
export function isHostRemoval(error: unknown): error is TikvError {
  return error instanceof TikvError && error.code === "RUTILE:Host:Removed";
}

/** Returns the environment of a role that may end before its process. The caller runs its stop. */
export function partOf(env: Environment, graceMs: number): Environment {
  const shutdown = new Shutdown(env.logger, graceMs);
  const { signal } = shutdown;
  return { ...env, shutdown, signal, metrics: env.metrics.until(signal) };
}

/** Stops the parts of the process in order, then ends it. */
export async function leave(env: Environment, removal: TikvError): Promise<void> {
  if (env.shutdown.isRunning) return;
  const text = isHostRemoval(removal) ? "this host was removed from the cluster" : REMOVED_TEXT;
  env.logger.warn(`${text}, stopping`, {}, removal);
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
  const part = partOf(env, graceMs);
  const { shutdown } = part;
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
    const store = await start({ ...part, fatal });
    if (leaving === undefined) return store;
  } catch (error) {
    logAssertion(env.logger, error);
    if (leaving === undefined && !isRemoval(error)) throw error;
    fatal(error);
  }
  await leaving;
  return undefined;
}
