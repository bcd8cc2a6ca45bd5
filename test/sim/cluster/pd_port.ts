/** A store's interface to PD: every call crosses the simulated network and may get no answer. */
import { err, ok, toHex } from "../../../src/base/index.js";
import type {
  FeedQuestion,
  FeedTerms,
  KnownRegion,
  PdReply,
  Region,
  RegionOrder,
  RegionReport,
  SplitIds,
  StoreAddress,
  StoreInfo,
  StoreStats,
} from "../../../src/format/region/index.js";
import type { PdPort, SchedulePort } from "../../../src/store/raftstore/index.js";
import type { RecoveryPort } from "../../../src/store/raftstore/types/pd_port.js";
import type { SimHost } from "../machine/host.js";
import type { SimNetwork } from "../machine/network.js";
import { PdLine } from "../pd/line.js";
import { CLUSTER_ID } from "../pd/process.js";
import type { SimPd } from "./pd.js";

export class SimPdPort implements PdPort, SchedulePort {
  private take: (order: RegionOrder) => void = () => undefined;
  private join = (): void => {};
  readonly recovery: RecoveryPort = {
    onRunning: (join) => {
      this.join = join;
    },
    report: (report) =>
      this.line.call("recovery", `${report.step}`, async (pd) => ok(await pd.recovery?.onReport(report))),
  };
  /** Only the PD of a drawn cluster offers these. */
  readonly exchangeMarks?: NonNullable<PdPort["exchangeMarks"]>;
  readonly agreeOnFeeds?: NonNullable<SchedulePort["agreeOnFeeds"]>;
  private readonly isRecovering: () => boolean;
  private readonly incarnation: number;
  private readonly line: PdLine;

  constructor(
    private readonly network: SimNetwork,
    pds: readonly SimPd[],
    private readonly host: SimHost,
    isDrawn = false,
  ) {
    this.incarnation = host.incarnation;
    this.line = new PdLine(network, pds, host);
    this.isRecovering = () => pds.some((pd) => pd.recovery?.isRunning);
    if (!isDrawn) return;
    this.exchangeMarks = (report) => this.line.call("marks", `${report.storeId}`, (pd) => pd.exchangeMarks(report));
    this.agreeOnFeeds = (question) => agreeOver(this.line, question);
  }

  clusterId(): Promise<PdReply<bigint>> {
    return this.line.call("members", "", async () => ok(CLUSTER_ID));
  }

  allocId(): Promise<PdReply<number>> {
    return this.line.call("allocId", "", async (pd) => {
      const id = await pd.allocIds(1);
      return id === undefined ? err({ kind: "unavailable", message: "no id" }) : ok(id);
    });
  }

  isBootstrapped(): Promise<PdReply<boolean>> {
    return this.line.call("isBootstrapped", "", async (pd) => ok(pd.bootstrapped()));
  }

  bootstrap(store: StoreInfo, region: Region): Promise<PdReply<void>> {
    return this.line.call("bootstrap", `${region.id}`, (pd) => pd.bootstrap(store, region));
  }

  getRegion(key: Uint8Array): Promise<PdReply<Region | undefined>> {
    return this.line.call("getRegion", toHex(key), async (pd) => {
      const found = pd.find(key);
      return ok(found === undefined ? undefined : found.meta);
    });
  }

  putStore(store: StoreInfo): Promise<PdReply<void>> {
    return this.line.call("putStore", `${store.id}`, (pd) => pd.putStore(store));
  }

  storeHeartbeat(stats: StoreStats): Promise<PdReply<void>> {
    if (this.isRecovering()) this.join();
    return this.line.call("storeHeartbeat", `${stats.storeId}`, (pd) => pd.storeHeartbeat(stats));
  }

  regionHeartbeat(report: RegionReport): Promise<PdReply<void>> {
    const { region, leaderPeerId, term } = report;
    const text = `${region.id} ${region.version}/${region.confVer} ${leaderPeerId} ${term}`;
    return this.line.call("regionHeartbeat", text, async (pd) => {
      pd.regionHeartbeat(report);
      return ok(undefined);
    });
  }

  getTimestamps(count: number): Promise<PdReply<bigint>> {
    return this.line.call("tso", `${count}`, (pd) => pd.timestamps(count));
  }

  getGcSafePoint(): Promise<PdReply<bigint>> {
    return this.line.call("gcSafePoint", "", (pd) => pd.getGcSafePoint());
  }

  askBatchSplit(region: Region, count: number): Promise<PdReply<readonly SplitIds[]>> {
    const text = `${region.id} ${count}`;
    return this.line.call("askBatchSplit", text, (pd) => pd.askBatchSplit(region, count));
  }

  reportBatchSplit(regions: readonly Region[]): Promise<PdReply<void>> {
    const text = regions.map((region) => region.id).join(" ");
    return this.line.call("reportBatchSplit", text, async (pd) => {
      pd.reportBatchSplit(regions);
      return ok(undefined);
    });
  }

  getRegionById(id: number): Promise<PdReply<KnownRegion | undefined>> {
    return this.line.call("getRegionById", `${id}`, async (pd) => {
      const found = pd.byId(id);
      if (found === undefined) return ok(undefined);
      return ok({ region: found.meta, leader: found.leader });
    });
  }

  getStoreAddress(id: number): Promise<PdReply<StoreAddress>> {
    return this.line.call("getStore", `${id}`, async () => ok({ address: `${id}`, removed: false }));
  }

  onOrder(take: (order: RegionOrder) => void): void {
    this.take = take;
  }

  /** Sends an order from the machine of a PD to the store. */
  push(from: SimHost, order: RegionOrder): void {
    const { host } = this;
    const what = Object.keys(order).filter((key) => /^(change|transfer|split|merge)/.test(key));
    const text = `${order.regionId} ${order.version}/${order.confVer} ${what.join(" ")}`;
    const envelope = { from: from.name, to: host.name, kind: "order", bytes: text };
    this.network.send({ ...envelope, atUs: from.localUs }, () => {
      // The process of this port may have died meanwhile; the order must not wake it.
      if (this.network.endsCallsInCrash && host.incarnation !== this.incarnation) return;
      host.turn(() => this.take(order));
    });
  }
}

/** Asks PD for the FeedTerms, for a store or a client. */
export function agreeOver(line: PdLine, question: FeedQuestion): Promise<PdReply<FeedTerms | undefined>> {
  const { wantsRawHistory = false, rawLossTs } = question;
  return line.call("feeds", `${wantsRawHistory}`, async (pd) => {
    const terms = await pd.running?.rawHistory.agree(wantsRawHistory, rawLossTs);
    return ok(terms && { ...terms, demandsNotices: false });
  });
}
