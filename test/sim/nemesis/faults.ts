/** The kinds of faults. Each begins at once and returns a function that ends it. */
import type { Prng } from "../../../src/base/index.js";
import { regionContains } from "../../../src/format/region/index.js";
import {
  movePeerOperator,
  removePeerOperator,
  splitRegionOperator,
  transferLeaderOperator,
} from "../../../src/pd/schedule/index.js";
import type { SimHost } from "../machine/host.js";
import type { Act, Procedure, Sickness } from "../options.js";
import { SICKEN } from "./sickness.js";
import type { FaultStore, FaultTarget } from "./target.js";

/** A fault that has begun. `end` runs after `lengthUs`, or earlier at the heal. */
export interface Begun {
  readonly text: string;
  readonly end: () => void;
  /** In place of the length that the nemesis has drawn. */
  readonly lengthUs?: number;
}

/** Begins a fault; returns undefined if that is not possible now. */
type Fault = (target: FaultTarget, prng: Prng, lengthUs: number) => Begun | undefined;

const NOTHING = (): void => undefined;
/** Limits the number of regions, and so the work of a run. */
const REGIONS_MAX = 6;
const CRASHED_MAX_SHARE = 2;
/** Stores refuse timestamps for a while after PD's clock has leapt by a minute. */
const PD_SKEW_MAX_MS = 5_000;
const SKEWS_MS = [11, 100, 500, 5_000, 290_000];

function upStores(target: FaultTarget): FaultStore[] {
  return target.stores.filter((store) => store.host.isUp);
}

function pickUp(target: FaultTarget, prng: Prng): FaultStore | undefined {
  const up = upStores(target);
  return up.length === 0 ? undefined : prng.pick(up);
}

/** Returns a running store; in half of the cases one that leads a region. */
function pickProminent(target: FaultTarget, prng: Prng): FaultStore | undefined {
  const leaders = target.leaderStores();
  const up = upStores(target);
  const leading = up.filter((store) => leaders.includes(store.storeId));
  if (leading.length > 0 && prng.ratio(1, 2)) return prng.pick(leading);
  return up.length === 0 ? undefined : prng.pick(up);
}

const crash: Fault = (target, prng) => {
  const down = target.stores.length - upStores(target).length;
  const mayCrash = down === 0 || (down * CRASHED_MAX_SHARE < target.stores.length && prng.ratio(1, 2));
  const store = mayCrash ? pickProminent(target, prng) : undefined;
  if (store === undefined) return undefined;
  store.crash();
  return { text: `crash store ${store.storeId}`, end: () => store.restart() };
};

/** Pauses or suspends a machine, and says which. The length decides, so that no seed draws one more number. */
function halt(target: FaultTarget, host: SimHost, name: string, lengthUs: number): string {
  if (!target.suspends || lengthUs % 7 > 2) {
    host.pause(lengthUs);
    return `pause ${name} for ${lengthUs} us`;
  }
  // Only one in which the others elect can show a lease that lasts too long.
  const longerUs = lengthUs + target.livenessTimeoutMs * 1500;
  host.suspend(longerUs);
  return `suspend ${name} for ${longerUs} us`;
}

const pause: Fault = (target, prng, lengthUs) => {
  const store = pickProminent(target, prng);
  if (store === undefined) return undefined;
  return { text: halt(target, store.host, `store ${store.storeId}`, lengthUs), end: NOTHING };
};

const pauseInTurn: Fault = (target, prng, lengthUs) => {
  const store = pickProminent(target, prng);
  if (store === undefined) return undefined;
  store.host.pauseAtRead(prng.below(20), lengthUs);
  return { text: `pause store ${store.storeId} in a turn for ${lengthUs} us`, end: NOTHING };
};

/** Ends about when the other stores give the paused one up, and its leases end. */
const pauseNearTimeout: Fault = (target, prng) => {
  const lengthUs = target.livenessTimeoutMs * prng.range(500, 1501);
  return prng.pick([pause, pauseInTurn])(target, prng, lengthUs);
};

/** Cuts directed links; returns a function that restores them. */
function cutLinks(target: FaultTarget, links: readonly (readonly [string, string])[]): () => void {
  for (const [from, to] of links) target.network.cut(from, to);
  return () => {
    for (const [from, to] of links) target.network.uncut(from, to);
  };
}

const partitionOneWay: Fault = (target, prng) => {
  const store = pickProminent(target, prng);
  if (store === undefined) return undefined;
  const isOutward = prng.ratio(1, 2);
  const own = store.host.name;
  const links = target.hosts
    .filter((host) => host.name !== own)
    .map(({ name }) => (isOutward ? ([own, name] as const) : ([name, own] as const)));
  const direction = isOutward ? "from" : "to";
  return { text: `nothing gets ${direction} ${own}`, end: cutLinks(target, links) };
};

const partitionHalf: Fault = (target, prng) => {
  const hosts = target.hosts.map((host) => host.name);
  const side = new Set(hosts.filter(() => prng.ratio(1, 2)));
  const links = hosts.flatMap((a) => hosts.filter((b) => side.has(a) !== side.has(b)).map((b) => [a, b] as const));
  if (links.length === 0) return undefined;
  return { text: `partition ${[...side].join(" ")}`, end: cutLinks(target, links) };
};

/** Cuts links so that every store still reaches a majority, but each a different one. */
const partitionRing: Fault = (target, prng) => {
  const names = target.stores.map((store) => store.host.name);
  prng.shuffle(names);
  const links = names.map((name, i) => [name, names[(i + 1) % names.length] as string] as const);
  const back = links.map(([from, to]) => [to, from] as const);
  const cut = names.length > 3 ? [...links.slice(0, 2), ...back.slice(0, 2)] : links.slice(0, 1);
  return {
    text: `ring ${cut.map((link) => link.join(">")).join(" ")}`,
    end: cutLinks(target, cut),
  };
};

/** Separates a leader from the other stores while clients still reach it. */
const isolateLeader: Fault = (target, prng) => {
  const leaders = target.leaderStores();
  if (leaders.length === 0) return undefined;
  const id = prng.pick(leaders);
  const own = target.stores.find((store) => store.storeId === id)?.host.name as string;
  const others = target.stores.map((store) => store.host.name).filter((name) => name !== own);
  const links = [...others, ...(prng.ratio(1, 2) ? [target.pd.host.name] : [])].flatMap((name) => [
    [own, name] as const,
    [name, own] as const,
  ]);
  return { text: `isolate leader ${own}`, end: cutLinks(target, links) };
};

const clog: Fault = (target, prng, lengthUs) => {
  const from = prng.pick(target.hosts);
  const to = prng.pick(target.hosts);
  if (from === to) return undefined;
  target.network.clog(from.name, to.name, from.localUs + lengthUs);
  return { text: `clog ${from.name}>${to.name}`, end: NOTHING };
};

const clockSkew: Fault = (target, prng) => {
  const host = prng.pick(target.clockHosts);
  const isPd = target.pds.some((pd) => pd.host === host);
  const mostMs = Math.min(target.skewMaxMs, isPd ? PD_SKEW_MAX_MS : Number.POSITIVE_INFINITY);
  const skewMs = prng.pick([-1, 1]) * prng.pick(SKEWS_MS.filter((ms) => ms <= mostMs));
  host.setWallSkewMs(skewMs);
  return {
    text: `wall clock of ${host.name} off by ${skewMs} ms`,
    end: () => host.setWallSkewMs(0),
  };
};

const clockRate: Fault = (target, prng) => {
  const host = prng.pick(target.clockHosts);
  const ratePpm = prng.pick([-20_000, -1_000, 1_000, 20_000]);
  host.setRatePpm(ratePpm);
  return { text: `clock of ${host.name} runs ${ratePpm} ppm off`, end: () => host.setRatePpm(0) };
};

const slowDisk: Fault = (target, prng) => {
  const { disk, storeId } = prng.pick(target.stores);
  disk.slowness = prng.pick([5, 20, 100]);
  const end = (): void => {
    disk.slowness = 1;
  };
  return { text: `disk of store ${storeId} is ${disk.slowness} times slower`, end };
};

/** Returns one store, or at times all, as with disks on one storage network. */
function pickDisks(target: FaultTarget, prng: Prng): readonly FaultStore[] {
  const store = pickProminent(target, prng);
  return store === undefined || prng.ratio(1, 5) ? [...target.stores] : [store];
}

/** A store notices after two liveness timeouts, and is left out after three. */
const hungDisk: Fault = (target, prng) => {
  const stores = pickDisks(target, prng);
  for (const { disk } of stores) disk.hang();
  const end = (): void => {
    for (const { disk } of stores) disk.release();
  };
  const lengthUs = target.livenessTimeoutMs * prng.range(1000, 8000);
  return { text: `disks of stores ${stores.map(({ storeId }) => storeId)} hang`, end, lengthUs };
};

/** Lasts long enough for the highest slow score. */
const longSlowDisk: Fault = (target, prng) => {
  const stores = pickDisks(target, prng);
  for (const { disk } of stores) disk.slowness = 20;
  const end = (): void => {
    for (const { disk } of stores) disk.slowness = 1;
  };
  const text = `disks of stores ${stores.map(({ storeId }) => storeId)} are slow for long`;
  return { text, end, lengthUs: prng.range(5_000_000, 15_000_000) };
};

const failSync: Fault = (target, prng) => {
  const store = pickUp(target, prng);
  if (store === undefined) return undefined;
  store.disk.failNextSync = true;
  const end = (): void => {
    store.disk.failNextSync = false;
    store.restart();
  };
  return { text: `the next sync of store ${store.storeId} fails`, end };
};

const diskFull: Fault = (target, prng) => {
  const store = pickUp(target, prng);
  if (store === undefined) return undefined;
  store.disk.isFull = true;
  const end = (): void => {
    store.disk.isFull = false;
    store.restart();
  };
  return { text: `disk of store ${store.storeId} is full`, end };
};

/** Lasts long enough for PD to hear of it, and to split and move Regions. */
const smallDisk: Fault = (target, prng) => {
  const { disk, storeId } = prng.pick(target.stores);
  disk.isSmall = true;
  const end = (): void => {
    disk.isSmall = false;
  };
  return { text: `disk of store ${storeId} is small`, end, lengthUs: prng.range(5_000_000, 15_000_000) };
};

/** Lasts from too short for a store to step aside, which takes up to four liveness timeouts, to well beyond that. */
function sickness(kind: Sickness): Fault {
  return (target, prng) => {
    const stores = pickDisks(target, prng);
    const text = `${kind} at stores ${stores.map(({ storeId }) => storeId)}`;
    return { text, end: SICKEN[kind](target, stores), lengthUs: target.livenessTimeoutMs * prng.range(1000, 8000) };
  };
}

const cutSnapshots: Fault = (target, prng) => {
  target.snapshotCutsPerMille = prng.pick([300, 700, 1000]);
  const end = (): void => {
    target.snapshotCutsPerMille = 0;
  };
  return { text: `snapshot streams break ${target.snapshotCutsPerMille} of 1000`, end };
};

const MAKING = { desc: "nemesis", kind: "admin", isUrgent: true, details: {} } as const;

const split: Fault = (target, prng) => {
  const { pd } = target;
  if (pd.regions.length === 0 || pd.regions.length >= REGIONS_MAX) return undefined;
  const count = prng.pick([1, 1, 1, 2]);
  const numbers = [...Array(count)].map(() => prng.below(target.splitKeys.length));
  numbers.sort((a, b) => a - b);
  const keys = [...new Set(numbers)].map((n) => target.splitKeys[n] as Uint8Array);
  const home = pd.find(keys[0] as Uint8Array);
  if (home === undefined) return undefined;
  const inside = keys.filter((key) => regionContains(home.meta, key));
  const problem = pd.operate((context) => splitRegionOperator(context, home, inside, MAKING));
  if (problem !== undefined) return undefined;
  return { text: `split region ${home.meta.id} at ${numbers.join(" ")}`, end: NOTHING };
};

/**
 * Merges a region into a neighbour, if both are on the same stores, as PD would arrange it. In half of
 * the cases one store hears nothing for a while, beginning some writes before the merge.
 */
const merge: Fault = (target, prng, lengthUs) => {
  const { regions } = target.pd;
  // There must be something to merge.
  if (regions.length < 3) split(target, prng, lengthUs);
  const at = prng.below(Math.max(1, regions.length));
  const [source, into] = [regions[at], regions[prng.ratio(1, 2) ? at + 1 : at - 1]];
  if (source === undefined || into === undefined || target.pd.host.isPaused) return undefined;
  const storesOf = ({ meta }: typeof source): string =>
    meta.peers
      .map(({ role, storeId }) => `${storeId}/${role}`)
      .sort()
      .join();
  if (storesOf(source) !== storesOf(into)) return undefined;
  const text = `merge region ${source.meta.id} into ${into.meta.id}`;
  const deaf = prng.pick(source.meta.peers).storeId;
  const own = target.stores.find(({ storeId }) => storeId === deaf)?.host.name;
  if (own === undefined || deaf === source.leader?.storeId || prng.ratio(1, 3)) {
    target.merge(source, into, 0);
    return { text, end: NOTHING };
  }
  target.merge(source, into, lengthUs >>> 1);
  const others = target.stores.map(({ host }) => host.name).filter((name) => name !== own);
  const links = others.map((name) => [name, own] as const);
  return { text: `${text}, ${own} hears nothing`, end: cutLinks(target, links) };
};

const replicaCount: Fault = (target, prng) => {
  const { pd, stores } = target;
  const was = pd.replicas;
  const wanted = stores.length > was && prng.ratio(1, 2) ? was + 1 : was - 1;
  if (wanted < 2 || !pd.isUp) return undefined;
  pd.want(wanted);
  return { text: `${wanted} replicas wanted`, end: () => target.pd.want(was) };
};

/**
 * Moves a replica: adds a learner, replaces the old voter by it in a joint change, removes the old
 * one.
 */
const moveReplica: Fault = (target, prng) => {
  const { regions, storeIds } = target.pd;
  if (regions.length === 0) return undefined;
  const region = prng.pick(regions);
  const { id, peers } = region.meta;
  const free = storeIds.filter((store) => !peers.some((peer) => peer.storeId === store));
  const from = prng.pick(peers).storeId;
  if (free.length === 0) {
    const remove = removePeerOperator;
    const problem = target.pd.operate((context) => remove(context, region, from, MAKING));
    if (problem !== undefined) return undefined;
    return { text: `remove region ${id} from store ${from}`, end: NOTHING };
  }
  const to = prng.pick(free);
  const problem = target.pd.operate((context) => movePeerOperator(context, region, from, to, MAKING));
  if (problem !== undefined) return undefined;
  return { text: `move region ${id} from store ${from} to ${to}`, end: NOTHING };
};

const transferLeader: Fault = (target, prng) => {
  const { regions } = target.pd;
  if (regions.length === 0) return undefined;
  const moved: string[] = [];
  for (let i = prng.range(1, 4); i > 0; i--) {
    const region = prng.pick(regions);
    const to = prng.pick(region.meta.peers).storeId;
    const problem = target.pd.operate((context) => transferLeaderOperator(context, region, to, MAKING));
    if (problem === undefined) moved.push(`${region.meta.id} to ${to}`);
  }
  return moved.length === 0 ? undefined : { text: `lead ${moved.join(", ")}`, end: NOTHING };
};

/** What can go wrong only with several PDs. */
const electionFault: Fault = (target, prng, lengthUs) => {
  const { host } = target.pd;
  const kind = prng.pick(["resigns", "stops in a turn", "loses etcd", "waits for etcd"] as const);
  const etcd = target.etcd?.host as SimHost;
  if (kind === "resigns") target.pd.resign();
  if (kind === "stops in a turn") host.pauseAtRead(prng.below(20), lengthUs);
  if (kind === "waits for etcd") etcd.pause(lengthUs);
  const end = kind === "loses etcd" ? cutLinks(target, [[etcd.name, host.name]]) : NOTHING;
  return { text: `${host.name} ${kind}`, end };
};

const pdLoss: Fault = (target, prng, lengthUs) => {
  const { pd } = target;
  if (!pd.isUp) return undefined;
  if (target.etcd !== undefined && prng.ratio(1, 2)) return electionFault(target, prng, lengthUs);
  if (prng.ratio(1, 2)) {
    halt(target, pd.host, "PD", lengthUs);
    return { text: "PD is silent", end: NOTHING };
  }
  pd.crash();
  return { text: "crash PD", end: () => pd.start() };
};

export const FAULTS: Readonly<Record<Exclude<Act, Procedure>, Fault>> = {
  crash,
  pause,
  pauseInTurn,
  partitionOneWay,
  partitionHalf,
  partitionRing,
  isolateLeader,
  clog,
  clockSkew,
  clockRate,
  slowDisk,
  failSync,
  diskFull,
  cutSnapshots,
  split,
  replicaCount,
  moveReplica,
  transferLeader,
  pdLoss,
  merge,
  hungDisk,
  longSlowDisk,
  pauseNearTimeout,
  lowDisk: sickness("lowDisk"),
  cutFromPd: sickness("cutFromPd"),
  smallDisk,
};
