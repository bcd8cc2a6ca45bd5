/** Starts and stops one of several PDs that keep their data in etcd. */
import { err } from "../../../base/index.js";
import type { Pd, PdDeps } from "../deps.js";
import { openClientPort } from "../front.js";
import type { PdGc } from "../gc_control.js";
import { PdHealth } from "../grpc/health.js";
import { OwnUrls } from "../member.js";
import type { PdOptions } from "../options.js";
import type { ConfigChanges } from "../scheduling/config.js";
import { Candidate } from "./candidate.js";
import { electedServices } from "./dispatch.js";
import { EtcdHealth } from "./etcd_health.js";
import { EtcdLink, type EtcdOptions } from "./etcd_link.js";
import { addressOfMember } from "./forward.js";

export interface ElectedPd extends Pd {
  leads(): boolean;
  leaderAddress(): string | undefined;
  /** Returns the lease that it needs while etcd or its process is slow; else 0. */
  stretchedMs(): number;
  memberNames(): string[];
  resign(successor: string): Promise<void>;
  /** Changes the cluster's configuration, if it leads. Returns why it has not. */
  changeConfig(changes: ConfigChanges): Promise<string | undefined>;
  /** Takes a PD off the list of members. */
  forget(name: string): Promise<void>;
}

const NOT_LEADER = "not leader";

/** To its GC leader, a follower looks like a cluster whose GC somebody else leads. */
function leadersGc(candidate: Candidate): PdGc {
  return {
    get isLedOutside() {
      return candidate.term?.gc.isLedOutside ?? true;
    },
    get isBootstrapped() {
      return candidate.term?.gc.isBootstrapped ?? false;
    },
    get createdMs() {
      return candidate.term?.gc.createdMs;
    },
    get isDisabled() {
      return candidate.term?.gc.isDisabled;
    },
    get lifeTimeMs() {
      return candidate.term?.gc.lifeTimeMs;
    },
    now: async () => {
      const { leadership, term } = candidate;
      return Promise.race([term?.gc.now(), leadership?.lease.lost.then(() => undefined)]);
    },
    state: async () => candidate.term?.gc.state() ?? { gcSafePoint: 0n, barriers: [] },
    oldestRead: async (pauseMs, signal) =>
      candidate.term?.gc.oldestRead(pauseMs, signal) ?? { ts: 0n, reason: NOT_LEADER },
    publish: async (target) => candidate.term?.gc.publish(target) ?? err(NOT_LEADER),
  };
}

/**
 * Resolves once the cluster has a leader. Rejects with RUTILE:Net:* for the port, RUTILE:Pd:NameTaken, or
 * the reason of `signal`; nothing stays open then.
 */
export async function startElectedPd(
  options: PdOptions,
  etcd: EtcdOptions,
  deps: PdDeps,
  signal: AbortSignal,
): Promise<ElectedPd> {
  const link = new EtcdLink(etcd);
  const urls = new OwnUrls(options, deps.tls !== undefined);
  const watch = new EtcdHealth(link, deps);
  const candidate = new Candidate(urls, link, options, {
    etcdFacts: (patience) => watch.facts(patience),
    patience: () => link.slowness.patience(deps.clock.monotonicMs()),
    ...deps,
  });
  const health = new PdHealth();
  let stopPort = async (): Promise<void> => {};
  const stop = async (): Promise<void> => {
    health.drain();
    watch.stop();
    await candidate.stop();
    await stopPort();
    link.close();
  };
  try {
    const services = electedServices(candidate, health, deps);
    const port = await openClientPort(options, options.limits, services, {
      ...deps,
      tls: deps.tls?.server,
    });
    stopPort = port.stop;
    urls.port = port.port;
    watch.start();
    await candidate.start(signal);
  } catch (error) {
    await stop();
    throw error;
  }
  const { address, clients: clientUrls } = urls;
  const { clusterId } = candidate;
  deps.logger.info("pd serves", { address, cluster_id: clusterId });
  // As on the port, the lease is checked after the answer was made.
  const ifLeading = (ts: bigint | undefined): bigint | undefined => (candidate.term === undefined ? undefined : ts);
  return {
    ...{ address, clientUrls, clusterId, engine: "etcd", gc: leadersGc(candidate), stop },
    leads: () => candidate.term !== undefined,
    lineage: () => candidate.term?.parts.restoring.lineage ?? [],
    timestampsAtOnce: (count) => ifLeading(candidate.term?.parts.tso.atOnce(count)),
    newestIssued: () => ifLeading(candidate.term?.parts.tso.newestIssued()),
    leaderAddress: () => {
      const leader = candidate.leader();
      return leader && addressOfMember(leader);
    },
    stretchedMs: () => Math.ceil(link.slowness.neededMs(deps.clock.monotonicMs())),
    memberNames: () => candidate.all().map(({ name }) => name),
    resign: (successor) => candidate.resign(successor),
    changeConfig: async (changes) => {
      const { leadership, term } = candidate;
      if (leadership === undefined || term === undefined) return NOT_LEADER;
      const lost = leadership.lease.lost.then(() => NOT_LEADER);
      return Promise.race([term.parts.cluster.changeConfig(changes), lost]);
    },
    forget: (name) => candidate.forget(name),
  };
}
