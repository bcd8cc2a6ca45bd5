/**
 * Lock managers and detectors of three stores, messages between them late or lost, the detector's
 * lead on the move; transactions that lock keys in any order and give up only in a deadlock. All of
 * them must get through, and where messages take no time, each deadlock that is told must be one.
 */

import { Heap } from "heap-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng } from "../../../../../src/base/index.js";
import {
  type DeadlockFound,
  type DeadlockRequest,
  type DeadlockTransport,
  Detector,
  LockManager,
  type LockWaitEffect,
} from "../../../../../src/store/txn/index.js";
import { IS_REPLAY, seedsFrom } from "../../../../support/seeds.js";
import { pessimisticLock, released, waitFor } from "../../../../support/txn/lock_waits.js";
import { LOCK_MANAGER_DEFAULTS } from "./defaults.js";

interface Options {
  readonly seed: bigint;
  /** Longest way of a message, ms; 0 = it is there at once. */
  readonly delayMs: number;
  /** Between moves of the detector's lead, ms; 0 = it stays. */
  readonly moveMs: number;
  readonly force: boolean;
}

const STORES = 3;
const KEYS = ["a", "b", "c", "d", "e", "f"] as const;
const CLIENTS = 8;
const TRANSACTIONS = 12;
const LIMIT_MS = 120_000;

interface Event {
  readonly at: number;
  readonly order: number;
  readonly run: () => void;
}

/** One client's transaction under way. */
interface Txn {
  readonly client: number;
  readonly startTs: number;
  readonly keys: readonly string[];
  locked: number;
}

class Cluster {
  now = 0;
  deadlocks = 0;
  timeouts = 0;
  committed = 0;
  lost = 0;
  private nextTs = 10;
  private order = 0;
  private leader = 0;
  private readonly prng: Prng;
  private readonly events = new Heap<Event>((a, b) => a.at - b.at || a.order - b.order);
  readonly stores: Store[];
  /** Key → start_ts of who holds it. */
  readonly holders = new Map<string, number>();
  /** Start_ts → the key that it waits for. */
  readonly waits = new Map<number, string>();

  constructor(readonly options: Options) {
    this.prng = new Prng(options.seed);
    this.stores = Array.from({ length: STORES }, () => new Store(this));
    this.leads(0);
    for (let client = 0; client < CLIENTS; client++) this.begin(client);
    if (options.moveMs > 0) this.after(options.moveMs, () => this.move());
  }

  get leading(): Store {
    return this.stores[this.leader] as Store;
  }

  after(ms: number, run: () => void): void {
    this.events.push({ at: this.now + ms, order: this.order++, run });
  }

  /** Below `max`, 0 included. */
  below(max: number): number {
    return this.prng.below(max);
  }

  /** Runs until all transactions are through. */
  run(): void {
    while (this.committed < CLIENTS * TRANSACTIONS) {
      const event = this.events.pop();
      assert.ok(event !== undefined && event.at < LIMIT_MS, `stuck at ${this.now} ms`);
      if (event === undefined) return;
      this.now = event.at;
      event.run();
    }
    for (const { manager } of this.stores) assert.is(manager.size, 0, "nobody waits any more");
  }

  /** Whether there is a way from a transaction back to itself, by what is waited for just now. */
  isCircle(startTs: number): boolean {
    let at: number | undefined = startTs;
    for (let steps = 0; steps <= CLIENTS * TRANSACTIONS && at !== undefined; steps++) {
      const key: string | undefined = this.waits.get(at);
      at = key === undefined ? undefined : this.holders.get(key);
      if (at === startTs) return true;
    }
    return false;
  }

  lock(txn: Txn, deadlineMs?: number): void {
    const key = txn.keys[txn.locked];
    if (key === undefined) {
      this.end(txn, txn.startTs + 1);
      if (++this.committed <= CLIENTS * (TRANSACTIONS - 1)) {
        this.after(1 + this.below(10), () => this.begin(txn.client));
      }
      return;
    }
    const { startTs } = txn;
    const store = this.storeOf(key);
    const holder = this.holders.get(key);
    if (holder === undefined) {
      this.holders.set(key, startTs);
      txn.locked++;
      store.carryOut(store.manager.acquired(this.now, store.keyOf(key), pessimisticLock(key, startTs)));
      this.after(1 + this.below(3), () => this.lock(txn));
      return;
    }
    this.waits.set(startTs, key);
    store.wait(key, holder, txn, deadlineMs);
  }

  /** What a client does when its wait is over. */
  onEffect(txn: Txn, effect: LockWaitEffect): void {
    const { startTs } = txn;
    const wasCircle = this.isCircle(startTs);
    this.waits.delete(startTs);
    if (effect.type === "resume") {
      this.lock(txn, effect.deadlineMs);
    } else if (effect.error.kind === "deadlock") {
      this.deadlocks++;
      const isExact = this.options.delayMs === 0 && this.options.moveMs === 0;
      if (isExact) assert.ok(wasCircle, `the deadlock of ${startTs} is one`);
      this.end(txn, 0);
      // Its locks are given back. Half of the force-lock ones go on as the same transaction, as after
      // a statement that was undone: edges to it must be gone by then. In normal mode some are not
      // until their waits end, as whoever got the lock since is not told to the detector.
      const isAgain = this.options.force && this.below(2) === 0;
      const again = isAgain ? startTs : this.newTs();
      const pauseMs = LOCK_MANAGER_DEFAULTS.wakeUpDelayMs + 5 + this.below(20);
      this.after(pauseMs, () => this.lock({ ...txn, startTs: again, locked: 0 }));
    } else {
      if (effect.error.kind === "keyIsLocked") this.timeouts++;
      this.after(1 + this.below(3), () => this.lock(txn));
    }
  }

  storeOf(key: string): Store {
    return this.stores[KEYS.indexOf(key as (typeof KEYS)[number]) % STORES] as Store;
  }

  private newTs(): number {
    return this.nextTs++;
  }

  private begin(client: number): void {
    const keys = [...KEYS];
    this.prng.shuffle(keys);
    keys.length = 2 + this.below(3);
    this.lock({ client, startTs: this.newTs(), keys, locked: 0 });
  }

  private end({ startTs, keys, locked }: Txn, commitTs: number): void {
    for (const key of keys.slice(0, locked)) {
      this.holders.delete(key);
      const store = this.storeOf(key);
      store.carryOut(store.manager.release(this.now, [released(key, startTs, commitTs)]));
    }
  }

  private leads(index: number): void {
    this.leader = index;
    for (const [at, { detector }] of this.stores.entries()) {
      detector.changeRole(at === index ? "leader" : "follower");
    }
  }

  private move(): void {
    this.leads(this.below(STORES));
    this.after(this.options.moveMs, () => this.move());
  }
}

/** A store, and its stream to the detector's leader. */
class Store implements DeadlockTransport {
  readonly detector: Detector = new Detector(this);
  readonly manager = new LockManager(LOCK_MANAGER_DEFAULTS, this.detector);
  private readonly waiting = new Map<number, Txn>();
  /** Counts streams: what belongs to an earlier one is lost. */
  private stream = 0;
  private arrivesMs = 0;
  private readonly armedAtMs = new Map<string, number>();

  constructor(private readonly cluster: Cluster) {}

  keyOf(key: string): Uint8Array {
    return waitFor(key, 1, 2).key;
  }

  wait(key: string, holder: number, txn: Txn, deadlineMs: number | undefined): void {
    const fields = {
      allowLockWithConflict: this.cluster.options.force,
      isFirstLock: txn.locked === 0,
      ...(deadlineMs !== undefined && { deadlineMs }),
    };
    const wait = waitFor(key, txn.startTs, holder, fields);
    const { token, effects } = this.manager.wait(this.cluster.now, wait);
    this.waiting.set(token, txn);
    this.carryOut(effects);
  }

  carryOut(effects: readonly LockWaitEffect[]): void {
    for (const effect of effects) {
      const txn = this.waiting.get(effect.token);
      assert.ok(txn !== undefined, "a wait ends once");
      this.waiting.delete(effect.token);
      if (txn !== undefined) this.cluster.onEffect(txn, effect);
    }
    this.arm();
  }

  connect(): void {
    const stream = ++this.stream;
    this.cluster.after(1 + this.cluster.below(5), () => {
      if (stream !== this.stream) return;
      if (this.cluster.leading === this) this.detector.onDisconnected(this.cluster.now);
      else this.detector.onConnected();
      this.arm();
    });
  }

  send(request: DeadlockRequest): void {
    const { leading } = this.cluster;
    const stream = this.stream;
    this.travel(() => {
      if (stream !== this.stream) {
        this.cluster.lost++;
        return;
      }
      const served = leading.detector.serve(this.cluster.now, request);
      if (!served.ok) {
        this.stream++;
        this.detector.onDisconnected(this.cluster.now);
        this.arm();
      } else if (served.value !== undefined) {
        const found: DeadlockFound = served.value;
        this.travel(() => this.carryOut(this.manager.onDeadlock(this.cluster.now, found)));
      }
    });
  }

  close(): void {
    this.stream++;
  }

  /** Messages of a stream keep their order. */
  private travel(arrive: () => void): void {
    const { cluster } = this;
    const { delayMs } = cluster.options;
    if (delayMs === 0) {
      cluster.after(0, arrive);
      return;
    }
    this.arrivesMs = Math.max(this.arrivesMs, cluster.now + cluster.below(delayMs));
    cluster.after(this.arrivesMs - cluster.now, arrive);
  }

  /** As the drivers do: one timer a machine, at its next deadline. */
  private arm(): void {
    const { cluster, detector, manager } = this;
    this.armOne("manager", manager.nextDeadlineMs, () => this.carryOut(manager.tick(cluster.now)));
    this.armOne("detector", detector.nextDeadlineMs, () => {
      detector.tick(cluster.now);
      this.arm();
    });
  }

  private armOne(name: string, atMs: number | undefined, onDue: () => void): void {
    const armed = this.armedAtMs.get(name);
    if (atMs === undefined || (armed !== undefined && armed <= atMs)) return;
    this.armedAtMs.set(name, atMs);
    this.cluster.after(Math.max(0, atMs - this.cluster.now), () => {
      if (this.armedAtMs.get(name) !== atMs) return;
      this.armedAtMs.delete(name);
      onDue();
    });
  }
}

for (const force of [false, true]) {
  const mode = force ? "force-lock" : "normal";
  test(`${mode} requests, messages at once: every deadlock told is one, none lasts`, () => {
    let deadlocks = 0;
    for (const seed of seedsFrom(1, 12)) {
      const cluster = new Cluster({ seed: BigInt(seed), delayMs: 0, moveMs: 0, force });
      cluster.run();
      deadlocks += cluster.deadlocks;
      // In normal mode a queue is woken now and then only, so an edge may be of an older holder.
      if (force) assert.is(cluster.timeouts, 0, "nobody waited in vain");
    }
    if (IS_REPLAY) return;
    assert.ok(deadlocks > 50, `${deadlocks} deadlocks`);
  });

  test(`${mode} requests, late messages, the lead moves: all transactions get through`, () => {
    let [deadlocks, lost] = [0, 0];
    for (const seed of seedsFrom(1, 12)) {
      const cluster = new Cluster({ seed: BigInt(seed), delayMs: 30, moveMs: 2500, force });
      cluster.run();
      deadlocks += cluster.deadlocks;
      lost += cluster.lost;
    }
    if (IS_REPLAY) return;
    assert.ok(deadlocks > 50, `${deadlocks} deadlocks`);
    assert.ok(lost > 5, `${lost} messages were lost`);
  });
}

test.run();
