/**
 * Compares scans that pass over dead spans with lists of versions, which know nothing of spans. A seed decides
 * how writes, surveys and the steps of scans on old snapshots interleave.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { Prng, utf8, utf8Decode } from "../../../src/base/index.js";
import { Miss, openMemoryEngine, type Snapshot, type WriteBatch } from "../../../src/engine/index.js";
import { dataKey, encodeLock, LOCK_TYPE, newLock } from "../../../src/format/codec/index.js";
import type { BoundedSnapshot } from "../../../src/store/storage/region/kv_engine.js";
import { CachedEngine } from "../engine/cached_engine.js";
import { DeadRig, MODES, type Query, type RunningScan, type Version } from "./rig.js";

const ACTIONS = 600;
/** Each batch stores its number here, so a snapshot tells which state it shows. */
const STATE_KEY = utf8("state");

interface State {
  /** Newest first. */
  readonly versions: Map<string, readonly Version[]>;
  readonly locks: Set<string>;
}

interface Reader {
  readonly region: BoundedSnapshot;
  readonly query: Query;
  readonly state: State;
  scan?: RunningScan;
}

/** Throws if a scan differs from the model. */
export function runDeadModel(seed: number): Promise<void> {
  return new DeadModel(seed).run();
}

class DeadModel {
  private readonly prng: Prng;
  private readonly engine: CachedEngine;
  private readonly rig: DeadRig;
  private readonly keys: readonly string[];
  private readonly states: State[] = [{ versions: new Map(), locks: new Set() }];
  private readonly readers = new Set<Reader>();
  /** Writes and surveys that wait for the seed to let them go on. */
  private readonly paused: (() => void)[] = [];
  private now = 100;
  private clockMs = 0;

  constructor(private readonly seed: number) {
    const prng = new Prng(BigInt(seed) * 7919n);
    this.prng = prng;
    // Some keys begin with others, and some need a second group of their encoding.
    const name = (i: number): string => `r${10 + (i >> 2)}${["", "\0", "/long", "/longer/still"][i % 4]}`;
    this.keys = Array.from({ length: prng.pick([4, 12, 60]) }, (_, i) => name(i));
    const cache = { capacityBytes: prng.pick([0, 1 << 14]), pageBytes: 256, missesPerLoad: 1 };
    this.engine = new CachedEngine(
      openMemoryEngine(() => {}),
      cache,
    );
    this.engine.pause = () => this.pause();
    const options = { spansMax: prng.pick([2, 64]), weightMin: prng.pick([1, 1, 6]), sampleMs: 0 };
    this.rig = new DeadRig(MODES[seed % MODES.length] ?? "txn", options, {
      engine: {
        observeWrites: (it) => this.engine.observeWrites(it),
        snapshot: () => this.slowSnapshot(),
      },
      scheduler: { step: (_job, run) => this.pause().then(() => run({ items: 1, bytes: 1 })) },
      // Some reads seem slow, as if they had stepped over deleted entries.
      monotonicMs: () => (this.clockMs += prng.pick([0, 300, 3000])),
    });
  }

  async run(): Promise<void> {
    const { paused, prng, readers } = this;
    for (let action = 0; action < ACTIONS; action++) {
      const choice = prng.below(10);
      if (choice === 0) this.write();
      else if (choice < 3 && readers.size < 6) this.addReader();
      else if (choice < 6 && readers.size > 0) this.read(prng.pick([...readers]));
      else if (paused.length > 0) {
        paused.splice(prng.below(paused.length), 1)[0]?.();
        await nextTurn();
      }
    }
    while (readers.size > 0) for (const reader of readers) this.read(reader);
    const stopped = this.rig.spans.stop();
    for (; paused.length > 0; await nextTurn()) paused.pop()?.();
    await stopped;
    // It refuses if a snapshot or an iterator is open.
    await this.engine.close();
  }

  private pause(): Promise<void> {
    return new Promise((resolve) => this.paused.push(resolve));
  }

  /** A survey may wait for the disk between its snapshot and its finding. */
  private slowSnapshot(): Snapshot {
    const attempt = <T>(read: () => T) => (this.prng.ratio(1, 4) ? new Miss(() => this.pause()) : read());
    return Object.defineProperty(this.engine.snapshot(), "cold", { value: { attempt } });
  }

  private write(): void {
    const { keys, prng, rig, states } = this;
    const last = states.at(-1) as State;
    const state = { versions: new Map(last.versions), locks: new Set(last.locks) };
    const batch = this.engine.newWriteBatch();
    const from = prng.below(keys.length);
    const run = keys.slice(from, from + prng.pick([1, 1, 3, keys.length]));
    const choice = prng.below(12);
    this.now += 2;
    if (choice < 8) for (const key of run) this.add(batch, state, key, choice < 3 ? "put" : "delete");
    else if (choice === 8) this.replace(batch, state, run);
    else if (choice === 9) for (const key of run) this.collect(batch, state, key);
    else if (rig.mode === "txn") this.lockOrRelease(batch, state, prng.pick([...state.locks, ...run.slice(0, 1)]));
    batch.put("raft", STATE_KEY, utf8(String(states.push(state) - 1)));
    void this.engine.write(batch, { sync: false });
  }

  /** One version in five is late, as a slow commit or an import is. */
  private add(batch: WriteBatch, { versions }: State, key: string, type: Version["type"]): void {
    const { now, prng, rig } = this;
    const ts = prng.ratio(1, 5) ? now - prng.below(30) : now;
    const mayExpire = type === "put" && rig.mode !== "V1" && prng.ratio(1, 2);
    const version = { type, ts, expires: mayExpire ? ts + prng.range(1, 12) : undefined };
    const others = rig.isVersioned ? (versions.get(key) ?? []).filter((it) => it.ts !== ts) : [];
    versions.set(
      key,
      [version, ...others].sort((a, b) => b.ts - a.ts),
    );
    rig.write(batch, key, version);
  }

  /** Deletes a range. The snapshot of a Region then brings other versions. */
  private replace(batch: WriteBatch, { versions }: State, run: readonly string[]): void {
    const { prng, rig } = this;
    const bound = (key: string): Uint8Array => dataKey(rig.encoded(key));
    batch.deleteRange(rig.cf, bound(`${run[0]}`), bound(`${run.at(-1)}\0`));
    const source = prng.ratio(1, 2) ? prng.pick(this.states) : undefined;
    for (const key of run) {
      const brought = source?.versions.get(key) ?? [];
      versions.set(key, brought);
      for (const version of brought) rig.write(batch, key, version);
    }
  }

  /** Removes the oldest versions, as GC does. */
  private collect(batch: WriteBatch, { versions }: State, key: string): void {
    const all = versions.get(key) ?? [];
    const kept = this.prng.below(3);
    for (const { ts } of all.slice(kept)) batch.delete(this.rig.cf, this.rig.entryKey(key, ts));
    versions.set(key, all.slice(0, kept));
  }

  private lockOrRelease(batch: WriteBatch, state: State, key: string): void {
    const lockKey = dataKey(this.rig.encoded(key));
    if (state.locks.delete(key)) {
      batch.delete("lock", lockKey);
      this.add(batch, state, key, this.prng.pick(["put", "lock", "rollback"] as const));
      return;
    }
    state.locks.add(key);
    const lock = newLock({ type: LOCK_TYPE.put, primary: utf8(key), startTs: 1n, ttl: 1n });
    batch.put("lock", lockKey, encodeLock(lock));
  }

  private addReader(): void {
    const { keys, prng } = this;
    const snapshot = this.engine.snapshot();
    const state = this.states[Number(utf8Decode(snapshot.get("raft", STATE_KEY) ?? utf8("0")))] as State;
    const [from = "r", to = "s"] = prng.ratio(1, 3) ? [prng.pick(keys), prng.pick(keys)].sort() : [];
    const query = {
      from,
      to,
      reverse: prng.ratio(1, 2),
      limit: prng.pick([1, 3, 100]),
      time: this.now - prng.pick([0, 0, 0, -5, prng.below(8), prng.below(50)]),
      walks: prng.ratio(1, 3),
      checksTs: this.rig.mode === "txn" && prng.ratio(1, 5),
    };
    this.readers.add({ region: this.rig.region(snapshot), query, state });
  }

  private read(reader: Reader): void {
    const { query, region } = reader;
    if (this.prng.ratio(1, 3)) reader.scan?.reopen();
    reader.scan ??= this.rig.scan(region, query);
    if (!reader.scan.step(this.prng.pick([1, 4, 256, 256]))) return;
    reader.scan.close();
    region.close();
    this.readers.delete(reader);
    const [found, expected] = [reader.scan.rows, this.expected(reader)].map((rows) => JSON.stringify(rows));
    if (found === expected) return;
    const what = `SEED=${this.seed}, ${this.rig.mode}, ${JSON.stringify(query)}`;
    throw new Error(`${what}: the scan shows ${found}, the model ${expected}`);
  }

  private expected({ query, state }: Reader): string[] {
    const { checksTs, from, limit, reverse, time, to } = query;
    const keys = this.keys.filter((key) => from <= key && key < to);
    const rows: string[] = [];
    for (const key of reverse ? keys.reverse() : keys) {
      if (rows.length === limit) break;
      const all = state.versions.get(key) ?? [];
      const seen = this.rig.mode === "txn" ? all.filter(({ ts }) => ts <= time) : all;
      const isLocked = state.locks.has(key);
      if (checksTs === true && (isLocked || seen.length < all.length)) return [...rows, "conflict"];
      const newest = seen.find(({ type }) => type === "put" || type === "delete");
      if (isLocked) rows.push(`${key}=locked`);
      else if (newest?.type === "put" && (newest.expires ?? time + 1) > time) rows.push(`${key}=${newest.ts}`);
    }
    return rows;
  }
}
