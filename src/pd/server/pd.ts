/**
 * Starts and stops an embedded PD. Order of start: engine, cluster id, cluster, first timestamp
 * window, port; so nothing is answered before the answer can be right. Stop is the reverse.
 */
import { MIB, reportedElsewhere, TikvError, utf8Decode } from "../../base/index.js";
import type { Engine, EngineOptions } from "../../engine/index.js";
import type { LinkServer, TimestampSource } from "../../rpc/link/index.js";
import { engineKv, type Kv, loadClusterId, MOVED_PATH } from "../storage/index.js";
import type { Pd, PdDeps } from "./deps.js";
import { readClusterNote } from "./election/cluster_note.js";
import { type ClientPort, openClientPort } from "./front.js";
import { PdHealth } from "./grpc/health.js";
import { withProbes } from "./http/probes.js";
import { pdRoutes, timestampSource } from "./link.js";
import { OwnUrls, soleMember } from "./member.js";
import { pdMetrics } from "./metrics.js";
import type { PdOptions } from "./options.js";
import { ownClusterId, startTerm, type Term } from "./term.js";
import { awaitClock } from "./tso.js";

const BLOCK_CACHE_BYTES = 8 * MIB;
const WRITE_BUFFER_BYTES = 4 * MIB;

type PdDirectory = Pick<PdOptions, "binding" | "dataDir">;

function engineOptions({ binding, dataDir }: PdDirectory, onFatal: PdDeps["onFatal"]): EngineOptions {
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
export function startPd(options: PdOptions, deps: PdDeps): Promise<Pd> {
  return start(options, deps, undefined);
}

export interface LinkedPd extends Pd {
  readonly timestamps: TimestampSource;
  /** Opens the port too. Idempotent. */
  listen(): Promise<void>;
}

/** Starts a PD that serves `links`, and has no port until somebody needs one. Rejects as startPd(). */
export function startLinkedPd(options: PdOptions, deps: PdDeps, links: LinkServer): Promise<LinkedPd> {
  return start(options, deps, links);
}

async function start(options: PdOptions, given: PdDeps, links: LinkServer | undefined): Promise<LinkedPd> {
  const deps = { ...given, onFatal: onceOnly(given.onFatal) };
  const engine = await deps.openEngine(engineOptions(options, deps.onFatal));
  try {
    return await startOn(engine, options, deps, links);
  } catch (error) {
    await engine.close();
    throw error;
  }
}

async function startOn(
  engine: Engine,
  options: PdOptions,
  deps: PdDeps,
  links: LinkServer | undefined,
): Promise<LinkedPd> {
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
      "start it with --etcd-endpoints, or run `rutile ctl pd recover --data-dir DIR STORES` if that data is lost";
    throw new TikvError("RUTILE:Pd:Move", `${text}; ${advice}`);
  }
  const clusterId = await ownClusterId(kv, deps);
  await awaitClock(kv, clusterId, deps.clock);
  const urls = new OwnUrls(options, deps.tls !== undefined);
  const term = await startTerm(kv, clusterId, soleMember(clusterId, urls, options), options, deps);
  let health: PdHealth | undefined;
  let port: Promise<ClientPort> | undefined;
  const listen = async (): Promise<void> => {
    health ??= new PdHealth();
    port ??= openPort(term, health, options, deps);
    // No request has been read yet: connections are read in a later turn of the event loop.
    urls.port = (await port).port;
  };
  try {
    const withdraw = links?.add(pdRoutes(term.ownServices, term.parts.tso));
    if (links === undefined) await listen();
    else urls.port = options.port;
    const { address, clients: clientUrls } = urls;
    deps.logger.info("pd serves", { address, cluster_id: clusterId });
    const stop = async (): Promise<void> => {
      health?.drain();
      term.rest();
      withdraw?.();
      await (await port?.catch(reportedElsewhere))?.stop();
      await term.stop();
      await term.parts.tso.giveBack();
      // Writes in flight finish before the engine closes.
      await engine.close();
    };
    const facts = { address, clientUrls, clusterId, engine: engine.description };
    const { tso } = term.parts;
    const timestampsAtOnce = (count: number): bigint | undefined => tso.atOnce(count);
    const newestIssued = (): bigint | undefined => tso.newestIssued();
    const timestamps = timestampSource(tso);
    const lineage = (): readonly bigint[] => term.parts.restoring.lineage;
    return { ...facts, gc: term.gc, lineage, timestamps, timestampsAtOnce, newestIssued, listen, stop };
  } catch (error) {
    await term.stop();
    await term.parts.tso.giveBack();
    throw error;
  }
}

function openPort(term: Term, health: PdHealth, options: PdOptions, deps: PdDeps): Promise<ClientPort> {
  const services = term.portServices();
  const grpc = [...services.grpc, health.service({ ...deps, metrics: pdMetrics(deps.metrics) })];
  const frontDeps = { ...deps, tls: deps.tls?.server };
  // The port is open only while this PD has its data, and it leads for all that time.
  const condition = {
    whyUnready: () => undefined,
    whyUnfitToLead: () => undefined,
    isBootstrapped: async () => term.gc.isBootstrapped,
  };
  const http = withProbes(condition, services.http);
  return openClientPort(options, options.limits, { ...services, grpc, http }, frontDeps);
}
