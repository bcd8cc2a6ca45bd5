/**
 * Starts and stops an embedded PD. Order of start: engine, cluster id, cluster, first timestamp
 * window, port; so nothing is answered before the answer can be right. Stop is the reverse.
 */
import { MIB, TikvError, utf8Decode } from "../../base/index.js";
import type { Engine, EngineOptions } from "../../engine/index.js";
import { engineKv, type Kv, loadClusterId, MOVED_PATH } from "../storage/index.js";
import type { Pd, PdDeps } from "./deps.js";
import { readClusterNote } from "./election/cluster_note.js";
import { openClientPort } from "./front.js";
import { PdHealth } from "./grpc/health.js";
import { withProbes } from "./http/probes.js";
import { OwnUrls, soleMember } from "./member.js";
import { pdMetrics } from "./metrics.js";
import type { PdOptions } from "./options.js";
import { ownClusterId, startTerm } from "./term.js";

const BLOCK_CACHE_BYTES = 8 * MIB;
const WRITE_BUFFER_BYTES = 4 * MIB;

type PdDirectory = Pick<PdOptions, "binding" | "dataDir">;

function engineOptions(
  { binding, dataDir }: PdDirectory,
  onFatal: PdDeps["onFatal"],
): EngineOptions {
  return {
    path: binding === "memory" ? "" : dataDir,
    binding,
    blockCacheBytes: BLOCK_CACHE_BYTES,
    writeBufferBytes: WRITE_BUFFER_BYTES,
    flushAtClose: true,
    onFatal,
  };
}

/** Runs `work` on the data of a PD that does not run. A write that fails rejects. */
export async function withPdDirectory<T>(
  directory: PdDirectory,
  openEngine: PdDeps["openEngine"],
  work: (kv: Kv) => Promise<T>,
): Promise<T> {
  const engine = await openEngine(engineOptions(directory, () => {}));
  try {
    return await work(engineKv(engine));
  } finally {
    await engine.close();
  }
}

/** The engine and the code that waits for a write both report its failure. */
function onceOnly(onFatal: (error: Error) => void): (error: Error) => void {
  let called = false;
  return (error) => {
    if (!called) onFatal(error);
    called = true;
  };
}

/**
 * Starts a PD. Rejects with a TikvError: RUTILE:Engine:* or KV:Engine:Codec for the data directory,
 * RUTILE:Net:* for the port; nothing stays open then.
 */
export async function startPd(options: PdOptions, given: PdDeps): Promise<Pd> {
  const deps = { ...given, onFatal: onceOnly(given.onFatal) };
  const engine = await deps.openEngine(engineOptions(options, deps.onFatal));
  try {
    return await startOn(engine, options, deps);
  } catch (error) {
    await engine.close();
    throw error;
  }
}

async function startOn(engine: Engine, options: PdOptions, deps: PdDeps): Promise<Pd> {
  const kv = engineKv(engine);
  const movedTo = kv.load(MOVED_PATH);
  if (movedTo !== undefined) {
    const text = `the data of ${options.dataDir} has moved to etcd at ${utf8Decode(movedTo)}`;
    throw new TikvError("RUTILE:Pd:Move", `${text}: start PD with --etcd-endpoints`);
  }
  const note = readClusterNote(options.dataDir);
  if (note !== undefined && loadClusterId(kv) === undefined) {
    const text = `the PD of ${options.dataDir} keeps the data of cluster ${note.clusterId} in etcd`;
    const advice =
      "start it with --etcd-endpoints, or run `rutile ctl pd recover` if that data is lost";
    throw new TikvError("RUTILE:Pd:Move", `${text}; ${advice}`);
  }
  const clusterId = await ownClusterId(kv, deps);
  const urls = new OwnUrls(options, deps.tls !== undefined);
  const term = await startTerm(kv, clusterId, soleMember(clusterId, urls, options), options, deps);
  const health = new PdHealth();
  try {
    const grpc = [...term.grpc, health.service({ ...deps, metrics: pdMetrics(deps.metrics) })];
    const frontDeps = { ...deps, tls: deps.tls?.server };
    // The port is open only while this PD has its data, and it leads for all that time.
    const condition = {
      whyUnready: () => undefined,
      whyUnfitToLead: () => undefined,
      isBootstrapped: async () => term.gc.isBootstrapped,
    };
    const http = withProbes(condition, term.http);
    const port = await openClientPort(options, options.limits, { ...term, grpc, http }, frontDeps);
    // No request has been read yet: connections are read in a later turn of the event loop.
    urls.port = port.port;
    const { address, clients: clientUrls } = urls;
    deps.logger.info("pd serves", { address, cluster_id: clusterId });
    const stop = async (): Promise<void> => {
      health.drain();
      term.rest();
      await port.stop();
      await term.stop();
      await term.parts.tso.giveBack();
      // Writes in flight finish before the engine closes.
      await engine.close();
    };
    return { address, clientUrls, clusterId, engine: engine.description, gc: term.gc, stop };
  } catch (error) {
    await term.stop();
    await term.parts.tso.giveBack();
    throw error;
  }
}
