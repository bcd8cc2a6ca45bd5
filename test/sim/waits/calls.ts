/** The calls that a program draws from. */
import { TEXT } from "../../../src/client/coding.js";
import type { TextForm, Transaction } from "../../../src/client/index.js";
import { TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import { type CallKind, COUNTER, INNER_KEY, LEASE } from "./draw.js";
import type { Keys, Phase, Write } from "./history.js";
import type { ClientProcess } from "./process.js";
import { QUEUE } from "./recorder.js";
import type { Haste, Stage } from "./stage.js";
import { transact } from "./transaction.js";

const LOCK = "the lock";
const LOCK_TTL_SECONDS = 3;
/** A waiter takes a lock once it has seen no renewal for the TTL. */
const DEAD_LOCK_MS = 1000 * LOCK_TTL_SECONDS + 1_000;

export class Calls {
  /** By the value of a job: what tells its adder that it has begun. */
  private readonly jobs = new Map<string, () => void>();
  /** The dead users of the lock, after whose death another has asked for it and got it. */
  private readonly overcome = new Set<Phase>();

  constructor(private readonly stage: Stage) {}

  make(kind: CallKind, process: ClientProcess): Promise<void> {
    return this[kind](process);
  }

  private transaction(process: ClientProcess): Promise<void> {
    const { stage } = this;
    const hasInner = stage.plan.move === "inner calls" && stage.prng.ratio(2, 3);
    return transact(stage, process, hasInner ? { inner: () => this.put(process, INNER_KEY) } : {});
  }

  /** Locks a key for the time of a function, and rolls back. */
  private hold(process: ClientProcess): Promise<void> {
    const { stage } = this;
    const write = stage.plan.move === "inner calls" ? [INNER_KEY] : [stage.busyKey()];
    const { lockWaitMs } = TXN_CLIENT_DEFAULTS;
    return stage.record(process, `hold ${write}`, async (recorder) => {
      recorder.enter("wait", `lock ${write}`, { write }, { leastMs: lockWaitMs, mostMs: lockWaitMs, parts: 1 });
      const work = async (txn: Transaction<TextForm>): Promise<void> => {
        await txn.lockKeys(write);
        recorder.holds = { write };
        recorder.enter("function", `holds ${write}`);
        await process.sleep(stage.functionMs());
        recorder.enter("wait", "roll back");
        await txn.rollback();
      };
      await process.transactions.run(TEXT, work, { pessimistic: true });
      return false;
    });
  }

  /** Starts a worker that always has room for another job. */
  work(process: ClientProcess): Promise<void> {
    const { jobs, stage } = this;
    const handle = ({ value }: { value: string }): Promise<void> => {
      jobs.get(value)?.();
      return process.sleep(stage.functionMs());
    };
    return process.queue.work(handle, { concurrency: 100 }).closed;
  }

  /** `call` resolves with false if it has written nothing. */
  private single(
    process: ClientProcess,
    what: string,
    keys: Keys | Write[],
    call: (options: Haste["options"]) => Promise<unknown>,
  ): Promise<void> {
    const { limits, options } = this.stage.haste(process);
    const haste = options.signal ? ", signal" : options.timeoutMs ? `, timeoutMs ${options.timeoutMs}` : "";
    const wants = Array.isArray(keys) ? { write: keys.map(({ key }) => key) } : keys;
    const label = `${what} ${wants.write ?? wants.read}${haste}`;
    return this.stage.record(process, label, async (recorder) => {
      if (Array.isArray(keys)) recorder.call.writes = keys;
      recorder.enter("wait", label, wants, limits);
      return (await call(options)) !== false;
    });
  }

  private read(process: ClientProcess): Promise<void> {
    const { stage } = this;
    const { db } = process;
    if (stage.prng.ratio(1, 6)) {
      const { keys, range } = stage.someRange();
      return this.single(process, "scan", { read: keys }, (options) => db.scan({ ...range, ...options }).toArray());
    }
    const read = stage.someKeys(stage.prng.pick([1, 1, 3]));
    if (stage.plan.kinds.includes("increment") && stage.prng.ratio(1, 6)) read[0] = COUNTER;
    return this.single(process, "get", { read }, (options) =>
      read.length === 1 ? db.get(read[0] as string, options) : db.batchGet(read, options),
    );
  }

  put(process: ClientProcess, key = this.stage.prng.pick(this.stage.plan.keys)): Promise<void> {
    const write = this.stage.newPut(key);
    return this.single(process, "put", [write], (options) =>
      process.db.put(key, write.value, { ...options, ...this.stage.expiryOf(key) }),
    );
  }

  private batch(process: ClientProcess): Promise<void> {
    const { stage } = this;
    const writes = stage.plan.keys.filter(() => stage.prng.ratio(3, 4)).map((key) => stage.newPut(key));
    if (writes.length === 0) return this.put(process);
    if (stage.plan.move === "inner calls") writes.push(stage.newPut(INNER_KEY));
    const pairs = writes.map(({ key, value }) => ({ key, value }));
    return this.single(process, "batchPut", writes, (options) => process.db.batchPut(pairs, options));
  }

  private increment(process: ClientProcess): Promise<void> {
    const add = this.stage.newAdd();
    if (add === undefined) return this.put(process);
    return this.single(process, "increment", [add], (options) =>
      process.db.increment(add.key, Number(add.bit), {
        ...options,
        ...this.stage.expiryOf(add.key),
      }),
    );
  }

  /** Takes the lease, or renews it in one of two ways. */
  private async lease(process: ClientProcess): Promise<void> {
    const { stage } = this;
    const { db } = process;
    if (stage.prng.ratio(1, 4)) return this.put(process, LEASE);
    let expected: string | undefined;
    await this.single(process, "get", { read: [LEASE] }, async (options) => {
      expected = await db.get(LEASE, options);
    });
    if (expected !== undefined && stage.prng.ratio(1, 2)) {
      return this.single(process, "expire", [{ kind: "expire", key: LEASE }], (options) =>
        db.expire(LEASE, stage.plan.ttlMs / 1000, options),
      );
    }
    const { value } = stage.newPut(LEASE);
    const swap: Write = { kind: "swap", key: LEASE, value, ...(expected && { expected }) };
    return this.single(process, "compareAndSwap", [swap], async (options) => {
      const given = { ...options, ...stage.expiryOf(LEASE) };
      return (await db.compareAndSwap(LEASE, expected, value, given)).swapped;
    });
  }

  /** Clients share no clock, so each waiter counts the TTL of a dead one from when it first sees it. */
  private deadAtLock(): Phase[] {
    return this.stage.calls
      .flatMap(({ label, phases }) => (label === "lock" ? phases : []))
      .filter((phase) => phase.kind === "dead" && !this.overcome.has(phase));
  }

  private lock(process: ClientProcess): Promise<void> {
    const { stage } = this;
    const { limits, options } = stage.haste(process, Infinity);
    return stage.record(process, "lock", async (recorder) => {
      recorder.deadHoldMs = DEAD_LOCK_MS;
      recorder.enter("wait", "lock", { write: [LOCK] }, limits);
      const dead = this.deadAtLock();
      for (const phase of dead) phase.toUs = stage.clocks.nowUs() + 1000 * DEAD_LOCK_MS;
      const lock = await process.locks.acquire(LOCK, { ...options, ttlSeconds: LOCK_TTL_SECONDS });
      for (const phase of dead) this.overcome.add(phase);
      recorder.holds = { write: [LOCK] };
      recorder.enter("function", "holds the lock");
      await (stage.prng.ratio(1, 2) ? transact(stage, process, { lock }) : process.sleep(stage.functionMs()));
      recorder.enter("wait", "release");
      await lock.release();
      return true;
    });
  }

  private job(process: ClientProcess): Promise<void> {
    const { limits, options } = this.stage.haste(process);
    return this.stage.record(process, "job", async (recorder) => {
      const { name } = recorder.call;
      const begun = new Promise<void>((resolve) => this.jobs.set(name, () => process.host.afterUs(0, resolve)));
      recorder.addsJob = true;
      recorder.enter("wait", "add a job", {}, limits);
      await process.queue.add(name, options);
      recorder.addsJob = false;
      recorder.enter("wait", "wait for the worker", { read: [QUEUE] });
      await begun;
      return true;
    });
  }
}
