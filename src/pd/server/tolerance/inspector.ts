/**
 * Gathers the facts for the verdict whether a host may fail (`pd/tolerance`), and keeps its metrics. It
 * works only when somebody asks, and asks all members at once.
 */

import { hostOf, rethrowAssertion } from "../../../base/index.js";
import { isDisconnected, isLowSpace, isRemoving } from "../../core/index.js";
import {
  CopyProgress,
  type EtcdFacts,
  type Facts,
  FINDING_KINDS,
  type PdFacts,
  type StoreFacts,
  type Verdict,
  verdictOf,
} from "../../tolerance/index.js";
import type { BackupLedger } from "../backup/ledger.js";
import type { RaftCluster } from "../cluster.js";
import type { PdDeps } from "../deps.js";
import { addressOfMember } from "../election/forward.js";
import { allRegions } from "../http/regions.js";
import type { Member, Membership } from "../member.js";
import { askTwice, questionMs } from "./ask.js";
import type { StoreRecord, Surveyed } from "./store_survey.js";

/** A scrape that does not wait for a verdict starts the next one if the last is older. */
const STALE_MS = 5000;

/** The members of PD's own etcd listen on loopback, so the PD beside each speaks for it. */
function withHealthOf(pds: readonly PdFacts[], etcd: EtcdFacts): EtcdFacts {
  const members = etcd.members.map((member) => {
    const pd = pds.find(({ name }) => name === member.name);
    return { ...member, isDown: pd === undefined || pd.isDown || pd.obstacle !== undefined };
  });
  return { ...etcd, members };
}

function obstacleOf({ health, obstacle, store }: Surveyed<StoreRecord>, isUnheard: boolean): string | undefined {
  if (health === "silent") return `PD gets no answer at its status address ${store.statusAddress}`;
  return obstacle ?? (isUnheard ? "it sends no heartbeats" : undefined);
}

export class Inspector {
  private running: Promise<Verdict> | undefined;
  private last: { readonly verdict: Verdict; readonly atMs: number } | undefined;
  private isStopped = false;
  private readonly progress = new CopyProgress();

  constructor(
    private readonly parts: {
      readonly cluster: RaftCluster;
      readonly backupLedger: BackupLedger;
      readonly membership: Membership;
    },
    private readonly survey: () => Promise<readonly Surveyed<StoreRecord>[]>,
    private readonly deps: Pick<
      PdDeps,
      "backup" | "clock" | "etcdFacts" | "hosts" | "logger" | "metrics" | "patience" | "tls"
    >,
  ) {
    const mayFail = deps.metrics.gauge({
      name: "rutile_host_may_fail",
      help: "1 on the leading PD while any one host may fail, else 0.",
    });
    const findings = deps.metrics.gauge({
      name: "rutile_host_findings",
      help: "What `rutile ctl status` finds wrong, by kind.",
      labelNames: ["kind"],
    });
    deps.metrics.onCollect(() => {
      const { atMs = Number.NEGATIVE_INFINITY, verdict } = this.last ?? {};
      mayFail.set(verdict?.may_fail ? 1 : 0);
      for (const kind of FINDING_KINDS)
        findings.set(verdict?.findings.filter((each) => each.kind === kind).length ?? 0, { kind });
      // The registry may outlive this PD's lead.
      if (!this.isStopped && deps.clock.monotonicMs() - atMs > STALE_MS) void this.refresh();
    });
  }

  /** Those who ask meanwhile share the answer. */
  verdict(): Promise<Verdict> {
    this.running ??= this.inspect().finally(() => {
      this.running = undefined;
    });
    return this.running;
  }

  /** Renews the metrics. Never rejects. */
  async refresh(): Promise<void> {
    await this.verdict().catch((error: unknown) => {
      rethrowAssertion(error);
      this.deps.logger.error("pd cannot tell whether a host may fail", {}, error);
    });
  }

  stop(): void {
    this.isStopped = true;
  }

  private async inspect(): Promise<Verdict> {
    const { deps } = this;
    const { cluster } = this.parts;
    const patience = deps.patience?.() ?? 1;
    const [surveyed, pds, etcd, hosts = []] = await Promise.all([
      this.survey(),
      Promise.all(this.parts.membership.all().map((member) => this.pdFacts(member, questionMs(patience)))),
      deps.etcdFacts?.(patience),
      deps.hosts?.facts(patience),
    ]);
    const stores = surveyed.flatMap((each) => this.storeFacts(each) ?? []);
    const staying = new Map(
      stores
        .filter((it) => !it.isDown && !it.isLeaving)
        .map(({ id }) => [id, surveyed.find(({ store }) => store.id === id)]),
    );
    const [regions, replicasMax] = [allRegions(cluster), cluster.config.maxReplicas];
    const holders = cluster.basic.getStores().filter(({ meta }) => staying.has(meta.id));
    const possible = regions.reduce((most, { meta }) => Math.min(most, cluster.countHosts(meta, holders)), replicasMax);
    const verdict = verdictOf({
      nowMs: deps.clock.nowMs(),
      stores,
      regions,
      replicasMax,
      copyProgress: this.progress.observe(regions, staying, possible, deps.clock.monotonicMs()),
      pds,
      etcd: etcd?.isOwn ? withHealthOf(pds, etcd) : etcd,
      backup: this.backupFacts(pds),
      hosts,
    });
    this.last = { verdict, atMs: deps.clock.monotonicMs() };
    return verdict;
  }

  /** A single PD without the setting may be that of a tool, which has opened a program's directory. */
  private backupFacts(pds: readonly PdFacts[]): Facts["backup"] {
    if (this.parts.backupLedger.isOrphaned) return pds.length > 1 ? "orphaned" : undefined;
    const { fault, lagMs = 0 } = this.deps.backup?.health() ?? {};
    return fault === undefined ? undefined : { lagMs, reason: fault };
  }

  private storeFacts(surveyed: Surveyed<StoreRecord>): StoreFacts | undefined {
    const { certificateEndMs, disk, isLost, leaderless, store } = surveyed;
    const { basic, config } = this.parts.cluster;
    const info = basic.getStore(store.id);
    if (info === undefined || store.state === "Tombstone") return undefined;
    const { meta, stats } = info;
    // Whatever answers at the address of a destroyed store is its successor.
    const isDown = isLost || meta.physicallyDestroyed;
    const isLow = isLowSpace(stats, basic.storeLoad(meta.id).regionCount, config.lowSpaceRatio);
    return {
      id: meta.id,
      host: hostOf(meta.address),
      isDown,
      isLeaving: isRemoving(meta),
      // Not `store.silenceMs`: a new leader's includes the age of the last heartbeat that was saved.
      obstacle: obstacleOf(surveyed, isDisconnected(info, this.deps.clock.monotonicMs())),
      disk: isDown ? undefined : (disk ?? (isLow ? "nearly full" : undefined)),
      certificateEndMs,
      leaderless,
    };
  }

  private async pdFacts(member: Member, limitMs: number): Promise<PdFacts> {
    const { name } = member;
    const address = addressOfMember(member);
    const tls = this.deps.tls?.client;
    const known = { name, host: hostOf(address) };
    if (name === this.parts.membership.self().name) {
      const certificateEndMs = tls?.certificates.current().texts.until?.date.getTime();
      return { isLeader: true, isDown: false, certificateEndMs, ...known };
    }
    const { answer, certificateEndMs } = await askTwice(address, "/pd/api/v2/ready", tls, limitMs);
    const obstacle = answer?.ok === false ? answer.text : undefined;
    return { isLeader: false, isDown: answer === undefined, obstacle, certificateEndMs, ...known };
  }
}
