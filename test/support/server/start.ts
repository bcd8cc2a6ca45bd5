/** Starts a store's server over parts that are ready; a node listens before it has them. */
import {
  listenTikvServer,
  type ServerDeps,
  type ServerOptions,
  type TikvServer,
} from "../../../src/store/server/index.js";

/** Binds the port and serves at once. Rejects as `listenTikvServer` does. */
export async function startTikvServer(options: ServerOptions, deps: ServerDeps): Promise<TikvServer> {
  const listener = await listenTikvServer(options, deps);
  return listener.serve(deps.storage, deps.raft, deps.recallMarks, deps.disk, deps.timestamps);
}
