/**
 * What a data directory holds, and which command may run on it. The checks only look, so a directory
 * that is refused stays as it was.
 *
 * PERSISTED:
 *   rutile pd      RocksDB's files; among several hosts also HOST and etcd-N (src/pd/membership)
 *   rutile store   db, snap
 *   open, start    pd, store; while it is open, OWNER (src/rpc/ipc); until a restore has finished, RESTORING
 *   start --stores as above, and extra-stores/2/store, …; once it has left, extra-stores/2/removed-TIME
 *   rutile up      pd (or etcd, pd-1, …), store-1, store-2, …
 *
 * `up` grows a directory of `open` without moving anything, so a crash leaves no step half done: `store`
 * stands for the first store-N that is missing, and the file GROWN_BY_UP says that the stores beside it
 * are those of `up`. Without that file they are run by hand, beside `start`.
 */
import { existsSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { rethrowAssertion, TikvError } from "../base/index.js";
import { holdsDatabase } from "../engine/index.js";
import { refuseUnfinished } from "./restore/mark.js";
import { ENGINE_DIR, SNAP_DIR } from "./tikv_node.js";

/** The name of the member that stands in for etcd: a PD without stores, for its etcd API. */
export const ETCD_NAME = "etcd";
const SOLE_STORE = "store";
/** All that a PD beside an etcd keeps in its directory. */
const PD_NOTE_FILE = "CLUSTER_IN_ETCD";
/** In the directory of a PD that is one of several hosts. `open` must not load src/pd/membership to learn that. */
const HOST_FILE = "HOST";
const GROWN_FILE = "GROWN_BY_UP";
/** Its folders are the only record of how many stores `start` runs, so no crash can make the two disagree. */
const EXTRA_STORES_DIR = "extra-stores";

/** Where `start` and `open` keep their data. The directories of store and PD usually lie below `base`. */
export interface NodeDirs {
  readonly base: string;
  readonly pd: string;
  readonly store: string;
}

export const IN_MEMORY: NodeDirs = { base: "", pd: "", store: "" };

/** Returns the name of the store of `up` with this index, which counts from 0. */
export function storeName(index: number): string {
  return `store-${index + 1}`;
}

function has(dir: string, ...names: string[]): boolean {
  return existsSync(join(dir, ...names));
}

export function hasHostFile(dir: string): boolean {
  return dir !== "" && has(dir, HOST_FILE);
}

function hasEngine(dir: string, ...names: string[]): boolean {
  return holdsDatabase(join(dir, ...names));
}

function storesIn(dir: string): string[] {
  return namesIn(dir, /^store(-\d+)?$/);
}

function namesIn(dir: string, pattern: RegExp): string[] {
  try {
    return readdirSync(dir).filter((name) => pattern.test(name));
  } catch (error) {
    rethrowAssertion(error);
    // It is new, or the member that opens it says what is wrong with it.
    return [];
  }
}

/** Returns the directory of an extra store. The folder above it is never moved, so it may be a disk of its own. */
export function extraStoreDir(dir: string, number: number): string {
  return join(dir, EXTRA_STORES_DIR, `${number}`, SOLE_STORE);
}

/** Returns the numbers of the stores that `start` runs in `dir` beside the first, ascending. */
export function extraStoresIn(dir: string): number[] {
  const names = dir === "" ? [] : namesIn(join(dir, EXTRA_STORES_DIR), /^([2-9]|[1-9]\d)$/);
  return names
    .map(Number)
    .filter((number) => has(extraStoreDir(dir, number)))
    .sort((a, b) => a - b);
}

/** Throws RUTILE:Start:Directory if `dir` has stores that only `start` runs. Each may have the only copy of a key. */
export function refuseExtraStores(dir: string): void {
  const count = extraStoresIn(dir).length + 1;
  if (count === 1) return;
  const advice =
    `serve it with rutile start --data-dir ${dir}, and connect to that server; to get a single store again, ` +
    "add --stores 1 and do what that start says";
  throw refusal(dir, `${count} stores of rutile start`, advice);
}

function refusal(dir: string, content: string, advice: string): TikvError {
  return new TikvError("RUTILE:Start:Directory", `${dir} holds ${content}; ${advice}`);
}

function hasSeveralPds(dir: string): boolean {
  return !has(dir, "pd") && (hasEngine(dir, ETCD_NAME) || namesIn(dir, /^pd-\d+$/).length > 0);
}

function isOfUp(dir: string): boolean {
  const isNumbered = has(dir, storeName(0)) && !has(dir, SOLE_STORE);
  return (has(dir, "pd") || hasSeveralPds(dir)) && (isNumbered || has(dir, GROWN_FILE));
}

function upAdvice(dir: string): string {
  const stores = storesIn(dir);
  // If a folder is missing, their number would leave out the last store.
  const count = Math.max(1, stores.length, ...stores.map((name) => Number(/\d+/.exec(name) ?? 0)));
  return `serve it with rutile up --data-dir ${dir} --stores ${count}`;
}

function refuseStore(dir: string): void {
  const parent = dirname(resolve(dir));
  const isEngine = basename(resolve(dir)) === ENGINE_DIR && hasEngine(dir) && has(parent, SNAP_DIR);
  if (!isEngine && !hasEngine(dir, ENGINE_DIR)) return;
  const command = `rutile store --data-dir ${isEngine ? parent : dir}`;
  throw refusal(dir, "the data of one store", `run it with ${command}, or choose another directory`);
}

/** Refuses the directory of a single member: another would arise inside it, without its data. */
function refuseMember(dir: string): void {
  refuseStore(dir);
  if (!hasEngine(dir)) return;
  const advice = `run a PD with rutile pd --data-dir ${dir}, or choose another directory`;
  throw refusal(dir, "the data of one PD, or of another program", advice);
}

function refuseCluster(dir: string): void {
  const hasPd = hasEngine(dir, "pd") || hasHostFile(join(dir, "pd"));
  if (!isOfUp(dir) && !(hasPd && has(dir, SOLE_STORE))) return;
  const whole = isOfUp(dir) ? upAdvice(dir) : `serve it with rutile start --data-dir ${dir}`;
  throw refusal(dir, "a whole cluster", `${whole}, or specify the directory of one member in it`);
}

/** Throws RUTILE:Start:Directory if the PD of `dir` is one of several hosts, which cannot serve alone. */
export function refuseHost(dir: string): void {
  if (!hasHostFile(dir)) return;
  const advice =
    'run it with the command that started it last, and let programs open "rutile://" and ' +
    "the hosts; to get a single directory again, run `rutile ctl backup FOLDER` on the " +
    "cluster, and `rutile ctl --data-dir NEW restore FOLDER`";
  throw refusal(dir, "the PD of one host of a cluster", advice);
}

/** Whether a member that starts has run before. */
export type DataState = "new" | "existing" | "memory";

/** Returns the state of the directory of a member, or of that of `up`; "" is in memory. */
export function dataState(kind: "pd" | "store" | "up", dir: string): DataState {
  if (dir === "") return "memory";
  const hasData = {
    pd: () => hasEngine(dir) || has(dir, PD_NOTE_FILE) || hasHostFile(dir),
    store: () => hasEngine(dir, ENGINE_DIR),
    up: () => storesIn(dir).some((name) => hasEngine(dir, name, ENGINE_DIR)),
  };
  return hasData[kind]() ? "existing" : "new";
}

/** Whether a member's data is certainly not in `dir`. That is unknown if this user may not look. */
export function lacksData(kind: "pd" | "store", dir: string): boolean {
  if (dataState(kind, dir) !== "new") return false;
  try {
    return statSync(join(dir, kind === "store" ? ENGINE_DIR : "", "CURRENT"), { throwIfNoEntry: false }) === undefined;
  } catch (error) {
    rethrowAssertion(error);
    return false;
  }
}

/** Returns the refusal to start an empty store in `storeDir` beside a PD that knows one store with all the data. */
export function lostStoreError(storeDir: string, ifElsewhere: string): TikvError {
  const what = `PD knows a store, but its data is missing from ${join(storeDir, ENGINE_DIR)}`;
  const advice = `put it back, or restore a backup into a new directory. If the store has a directory elsewhere`;
  return new TikvError("RUTILE:Engine:Corruption", `${what}; ${advice}, ${ifElsewhere}`);
}

/** A new PD would be that of another cluster, and would stand in the way of the rebuilt one. */
export function refuseLostPd({ base, pd, store }: NodeDirs): void {
  // In this order: a first start in another process makes its PD before its store.
  if (dataState("store", store) !== "existing" || !lacksData("pd", pd)) return;
  const what = `${base} holds a store, but the data of its PD is missing from ${pd}`;
  const all = [store, ...extraStoresIn(base).map((number) => extraStoreDir(base, number))].join(" ");
  const rebuild = `if the cluster has no store elsewhere, run rutile ctl pd recover --data-dir ${pd} ${all}`;
  throw new TikvError("RUTILE:Engine:Corruption", `${what}; put that folder back or, ${rebuild}`);
}

/** Whether neither PD nor the store has run there. Other files do not count. */
export function isNew({ pd, store }: NodeDirs): boolean {
  return dataState("pd", pd) === "new" && dataState("store", store) === "new";
}

/** Throws RUTILE:Start:Restore if a member that runs by itself would serve a part of an unfinished restore. */
export function refuseUnfinishedMember(dir: string): void {
  if (dir === "") return;
  refuseUnfinished(dir);
  if (/^(pd|store(-\d+)?)$/.test(basename(resolve(dir)))) refuseUnfinished(dirname(resolve(dir)));
}

/** Throws RUTILE:Start:Directory if `dir` has the data of something else than a PD. */
export function checkPdDir(dir: string): void {
  // A PD that shares its directory with a store already goes on doing so.
  if (hasEngine(dir) && hasEngine(dir, ENGINE_DIR)) return;
  refuseStore(dir);
  if (!hasEngine(dir)) refuseCluster(dir);
}

/** Throws RUTILE:Start:Directory if `dir` has the data of something else than a store. */
export function checkStoreDir(dir: string): void {
  if (hasEngine(dir, ENGINE_DIR)) return;
  refuseMember(dir);
  refuseCluster(dir);
}

/**
 * Throws RUTILE:Start:Directory if `up` would not find the data of `dir`, and RUTILE:Start:Restore. `hasOtherEtcd` says
 * that the configuration names an etcd, which has PD's data.
 */
export function checkUpDir(dir: string, hasOtherEtcd = false): void {
  refuseUnfinished(dir);
  refuseHost(join(dir, "pd"));
  refuseExtraStores(dir);
  if (!has(dir, "pd") && !hasSeveralPds(dir)) {
    refuseMember(dir);
    // Its PD is elsewhere, and a new one would not take it.
    refuseStore(join(dir, SOLE_STORE));
  } else if (hasOtherEtcd) return;
  refuseUpWithoutPd(dir);
}

/** Without this, a new and empty cluster would arise beside the data. */
function refuseUpWithoutPd(dir: string): void {
  // In this order: a first start in another process makes its PD before its stores.
  if (dataState("up", dir) === "new") return;
  const pd = join(dir, hasSeveralPds(dir) ? ETCD_NAME : "pd");
  if (!lacksData("pd", pd)) return;
  const isSole = hasEngine(dir, SOLE_STORE, ENGINE_DIR);
  const content = isSole ? "a store, but not its PD" : "the stores of rutile up, but not their PD";
  throw refusal(dir, content, `put ${pd} back, or run rutile ctl pd recover`);
}

/**
 * Returns the directories for PD and one store: `wanted`, or those that `up` has made for one store.
 * Throws RUTILE:Start:Directory if one process cannot serve what is there.
 */
export function nodeDirs(wanted: NodeDirs): NodeDirs {
  const { base, pd, store } = wanted;
  if (join(pd) !== join(base, "pd") || join(store) !== join(base, SOLE_STORE)) {
    checkPdDir(pd);
    checkStoreDir(store);
    return wanted;
  }
  if (!has(pd)) refuseMember(base);
  if (hasSeveralPds(base)) throw refusal(base, "a cluster of several PDs", upAdvice(base));
  if (!isOfUp(base)) {
    if (!hasEngine(store, ENGINE_DIR)) refuseUpWithoutPd(base);
    return wanted;
  }
  const [only = SOLE_STORE, ...others] = storesIn(base);
  if (others.length === 0) return { base, pd, store: join(base, only) };
  const content = "a cluster that has stores in other directories besides the first";
  throw refusal(base, content, upAdvice(base));
}

/** Returns the index under which `up` runs the store of `open` or `start`, if `dir` has one. */
export function soleStoreIndex(dir: string): number | undefined {
  if (!has(dir, SOLE_STORE)) return undefined;
  let index = 0;
  while (has(dir, storeName(index))) index++;
  return index;
}

/** Returns the directory of a store of `up`. */
export function upStoreDir(dir: string, index: number): string {
  return resolve(dir, index === soleStoreIndex(dir) ? SOLE_STORE : storeName(index));
}

/** As `upStoreDir`, for a store that is about to start. The PD of `dir` must run, and so hold its lock. */
export function claimUpStoreDir(dir: string, index: number): string {
  const isBeside = (soleStoreIndex(dir) ?? index) !== index;
  // Not synced: without the file `start` runs too, and says that the other stores are missing.
  if (isBeside && !has(dir, GROWN_FILE)) writeFileSync(join(dir, GROWN_FILE), "");
  return upStoreDir(dir, index);
}
