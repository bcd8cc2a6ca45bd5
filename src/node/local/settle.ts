/** What `up` does between the start of its last store and saying that the cluster is ready. */

import { EMPTY_BYTES, isJsonObject, utf8 } from "../../base/index.js";
import { poll, sleep } from "../../base/timers/index.js";
import { methodInfo } from "../../format/pb/index.js";
import { OWN_CALLER, type PdReply, storeNameKey } from "../../format/region/index.js";
import { askPdAt, callUnary, type LocatedRegion, openChannel, PdClient } from "../../pd_client/index.js";
import type { ClientTls } from "../../rpc/tls/index.js";
import { type Lack, replicaLack } from "./replicas.js";
import type { UpInfo, UpStore } from "./up_info.js";

const POLL_MS = 100;
/**
 * Polls without progress after which `up` stops waiting: a minute at least. They are counted, so that
 * the time in which the machine stalls is not.
 */
const IDLE_POLLS_MAX = 600;
/** Polls between two notices of what `up` waits for. */
const NOTICE_POLLS = 100;
const REGIONS_PAGE = 1024;
const PUT = methodInfo("etcdserverpb.KV", "Put");
const PUT_TIMEOUT_MS = 30_000;

export interface SettleDeps {
  readonly tls: ClientTls | undefined;
  readonly signal: AbortSignal;
  onNotice(text: string): void;
}

/**
 * Waits until every Region has a leader and all the voters that the stores allow, and tells PD the names
 * of the stores. Returns `info` with their ids. If the voters do not come, as on a full disk, `info`
 * gets `not_ready`: the cluster keeps running, so that `ctl` can fix it.
 */
export async function settle(info: UpInfo, deps: SettleDeps): Promise<UpInfo> {
  const pd = new PdClient({
    endpoints: [info.pd as string],
    tls: deps.tls,
    callerComponent: OWN_CALLER,
  });
  try {
    const stores = await withIds(pd, info.stores, deps.signal);
    await tellNames(pd, info.pd as string, stores, deps);
    const lack = await awaitVoters(pd, info.pd as string, new Set(stores.map(({ id }) => id)), deps);
    return { ...info, stores, ...(lack !== undefined && { not_ready: lack.text }) };
  } finally {
    pd.close();
  }
}

type KnownStore = UpStore & { readonly id: number };

/** Resolves when PD lists every store at the address that the store advertises. */
async function withIds(pd: PdClient, stores: readonly UpStore[], signal: AbortSignal): Promise<KnownStore[]> {
  const look = async (): Promise<Map<string, number>> => {
    signal.throwIfAborted();
    const reply = await pd.getAllStores();
    return new Map(reply.ok ? reply.value.map(({ address, id }) => [address, id]) : []);
  };
  const ids = await poll({ pauseMs: POLL_MS }, look, (it) => stores.every(({ store }) => it.has(store)));
  return stores.map((store) => ({ ...store, id: ids.get(store.store) as number }));
}

async function tellNames(
  pd: PdClient,
  address: string,
  stores: readonly KnownStore[],
  { onNotice, tls }: SettleDeps,
): Promise<void> {
  const channel = openChannel(address, tls);
  const clusterId = await pd.clusterId();
  const replies = await Promise.all(
    stores.map(({ id, name }) => {
      if (!clusterId.ok) return clusterId;
      const pair = { key: storeNameKey(clusterId.value, id), value: utf8(name) };
      return callUnary(channel, PUT, pair, PUT_TIMEOUT_MS);
    }),
  );
  channel.close();
  const failed = replies.find((reply) => !reply.ok);
  if (failed?.ok === false) onNotice(`the dashboard shows stores by id only: ${failed.error.message}`);
}

/** Returns what is still missing when waiting has no more use. */
async function awaitVoters(
  pd: PdClient,
  address: string,
  running: ReadonlySet<number>,
  { onNotice, signal }: SettleDeps,
): Promise<Lack | undefined> {
  let [last, idlePolls] = ["", 0];
  for (let polls = 1; ; polls++) {
    signal.throwIfAborted();
    const lack = await currentLack(pd, address, running);
    if (lack === undefined || lack.isFinal) return lack;
    idlePolls = lack.text === last ? idlePolls + 1 : 0;
    last = lack.text;
    if (idlePolls === IDLE_POLLS_MAX) return lack;
    if (polls % NOTICE_POLLS === 0) onNotice(`waiting for replicas: ${lack.text}`);
    await sleep(POLL_MS);
  }
}

async function currentLack(pd: PdClient, address: string, running: ReadonlySet<number>): Promise<Lack | undefined> {
  const [stores, config, regions] = await Promise.all([pd.getAllStores(), pd.getClusterConfig(), everyRegion(pd)]);
  if (!stores.ok || !config.ok || !regions.ok) return { text: "PD does not answer", isFinal: false };
  // A store that is being removed gets no replicas.
  const staying = stores.value.filter(({ id, state }) => running.has(id) && state === "Up");
  const { maxPeerCount } = config.value;
  const possible = Math.min(maxPeerCount, staying.length);
  const isHeld = possible === 2 && maxPeerCount > 2 && (await avoidsTwoVoters(address, pd.tls));
  return replicaLack(regions.value, running, isHeld ? 1 : possible);
}

/** Whether PD keeps a second replica a learner. If it does not answer, the next poll asks again. */
async function avoidsTwoVoters(address: string, tls: ClientTls | undefined): Promise<boolean> {
  const section = await askPdAt(address, tls, "config/replicate");
  return section.ok && isJsonObject(section.value) && section.value["avoid-two-voters"] === "true";
}

/** Returns all Regions that PD knows, in key order. */
export async function everyRegion(pd: PdClient): Promise<PdReply<LocatedRegion[]>> {
  const regions: LocatedRegion[] = [];
  for (let start = EMPTY_BYTES; ;) {
    const page = await pd.scanRegions(start, EMPTY_BYTES, REGIONS_PAGE);
    if (!page.ok) return page;
    regions.push(...page.value);
    start = new Uint8Array(page.value.at(-1)?.endKey ?? EMPTY_BYTES);
    if (start.length === 0) return { ok: true, value: regions };
  }
}
