/** A client that adds to a few keys in every way, beside puts, deletes, increments and reads. Sometimes it dies. */

import { type Prng, utf8Decode } from "../../../src/base/index.js";
import { TEXT, type TextForm } from "../../../src/client/coding.js";
import { assembleParts } from "../../../src/client/connect.js";
import {
  ClientError,
  CommitUndeterminedError,
  NotANumberError,
  OutOfBoundsError,
  type Transaction,
} from "../../../src/client/index.js";
import { TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import { Transactions } from "../../../src/client/txn/transactions.js";
import { SingleCalls } from "../calls/single_worker.js";
import type { SimCluster } from "../cluster/cluster.js";
import type { SimHost } from "../machine/host.js";
import { clientConfig, commitTimeoutMs } from "../txn/client.js";
import { KILLED, Mortals } from "../txn/mortals.js";
import { clientPorts } from "../txn/ports.js";
import { Meeting } from "../workload/meeting.js";
import type { StepWorker } from "../workload/steps.js";
import { type Add, type Call, numberIn } from "./history.js";
import { EVENTS, EXPIRING, hotKey, MIXED, SUMS } from "./keys.js";

export interface SumsShared {
  readonly calls: Call[];
  /** The numbers that were last seen. Bounds are chosen to just fit them, or just not. */
  readonly seen: Map<string, bigint>;
  events: number;
}

interface Process {
  readonly transactions: Transactions;
  readonly single: SingleCalls;
  readonly kill: () => void;
  /** Rejects at the kill. */
  readonly death: Promise<never>;
}

interface Attempt {
  readonly txn: Transaction<TextForm>;
  readonly call: Call;
}

interface Way {
  readonly isolation: "snapshot" | "serializable";
  readonly pessimistic: boolean;
  readonly asyncCommit: boolean;
  readonly onePc: boolean;
}

/** Addends are below this, so two of a run are never equal, and all sums are safe numbers. */
const ADDEND_LIMIT = 2n ** 44n;
/** Such a value lies in the default CF. */
const LONG_BYTES = 300;
/** This client has no link, as on TiKV. */
const FOREIGN = 1;
const RESOLVE_MS = 5000;
const ADDING_STEPS = ["add", "add", "add", "add", "insert"] as const;
const STEPS = [...ADDING_STEPS, "get", "get", "scan", "put"] as const;
const PLAIN: Way = { isolation: "serializable", pessimistic: false, asyncCommit: true, onePc: true };

export class SumsWorker implements StepWorker {
  private process: Process;
  private readonly spawn: () => Process;

  constructor(
    private readonly cluster: SimCluster,
    number: number,
    private readonly host: SimHost,
    private readonly prng: Prng,
    private readonly shared: SumsShared,
  ) {
    const ports = clientPorts(cluster, host, prng, "txn");
    const { direct: _, ...withoutLink } = ports.rpc;
    const options = { ...TXN_CLIENT_DEFAULTS, pdEndpoints: [], ...clientConfig(cluster.deps.options) };
    const mortals = new Mortals(false);
    this.spawn = () => {
      const { kill, rpc } = mortals.spawn(number === FOREIGN ? withoutLink : ports.rpc);
      const transactions = new Transactions(assembleParts({ ...ports, rpc }, options), options);
      let die = (_: unknown): void => {};
      const death = new Promise<never>((_, reject) => {
        die = reject;
      });
      death.catch(() => {});
      const end = (): void => {
        kill();
        die(KILLED);
        transactions.abort(KILLED);
      };
      return { transactions, single: new SingleCalls(transactions), kill: end, death };
    };
    this.process = this.spawn();
  }

  async anything(): Promise<boolean> {
    const { host, prng } = this;
    const cancelKill = prng.ratio(1, 40) ? host.after(prng.below(100), () => this.restart()) : undefined;
    // Commits that arrive together share a round in the store.
    const onlyAdds = prng.ratio(1, 3);
    const count = prng.pick(onlyAdds ? [3, 6] : [1, 1, 2, 4]);
    const meeting = new Meeting(host, count);
    const work = (attempt: Attempt): Promise<void> => this.steps(attempt, onlyAdds ? ADDING_STEPS : STEPS);
    const calls = Array.from({ length: count }, () => this.transact(work, onlyAdds ? PLAIN : this.someWay(), meeting));
    if (prng.ratio(1, 3)) calls.push(this.singleCall());
    const results = await Promise.all(calls);
    cancelKill?.();
    return results.includes(true);
  }

  /** Resolves the locks that are left, so that every commit has all its versions. */
  async readAll(): Promise<boolean> {
    const isRead = await this.transact(async (attempt) => {
      await this.scan(attempt, SUMS);
      await attempt.txn.scan({ prefix: EVENTS }).toArray();
    }, PLAIN);
    // A reader sees a committed lock's value at once, and writes its version in the background.
    return isRead && this.process.transactions.machinery.context.background.drain(RESOLVE_MS);
  }

  private restart(): void {
    this.process.kill();
    this.process = this.spawn();
  }

  private begin(earlier?: Call): Call {
    const { calls } = this.shared;
    const { calledUs, fromTs } = earlier ?? { calledUs: this.host.localUs, fromTs: this.cluster.timestamps.newest };
    const call: Call = { id: calls.length, calledUs, fromTs, outcome: "unknown", reads: [], writes: new Map() };
    calls.push(call);
    return call;
  }

  private end(call: Call, outcome: "committed" | "aborted"): void {
    call.outcome = outcome;
    call.end = { returnedUs: this.host.localUs, untilTs: this.cluster.timestamps.newest };
  }

  /** Notes the outcome of `work` in the call that is the latest by then. */
  private async settle(work: Promise<unknown>, latest: () => Call): Promise<boolean> {
    const { process } = this;
    try {
      await Promise.race([work, process.death]);
      this.end(latest(), "committed");
      return true;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (error instanceof CommitUndeterminedError || process !== this.process) return false;
      const call = latest();
      if (error instanceof OutOfBoundsError) call.refusal = { key: utf8Decode(error.key), sum: error.sum };
      if (error instanceof NotANumberError) call.refusal = { key: utf8Decode(error.key) };
      this.end(call, "aborted");
      return false;
    }
  }

  private singleCall(): Promise<boolean> {
    const { process, prng } = this;
    const [call, key] = [this.begin(), this.someKey()];
    const kind = prng.pick(["increment", "increment", "get", "put"] as const);
    const work = async (): Promise<void> => {
      if (kind === "get") return this.noteRead(call, key, await process.single.get(key));
      if (kind === "put") return process.single.put(key, this.notePut(call, key));
      const { by, kind: _, ...options } = this.noteAdd(call, key);
      call.sum = BigInt(await process.single.increment(key, this.inSomeType(by), options));
    };
    return this.settle(work(), () => call);
  }

  /** Commits `work` through begin() or transaction(). Each attempt is a call of its own, with other addends. */
  private transact(work: (attempt: Attempt) => Promise<void>, options: Way, meeting?: Meeting): Promise<boolean> {
    const { prng } = this;
    const { transactions } = this.process;
    const mode = options.pessimistic ? "pessimistic" : options.isolation;
    let call = this.begin();
    const run = async (txn: Transaction<TextForm>): Promise<void> => {
      if (call.txn !== undefined) {
        this.end(call, "aborted");
        call = this.begin(call);
      }
      const own = call;
      own.txn = { startTs: txn.startTs, mode };
      await work({ txn, call: own });
      await meeting?.arrive();
      own.commitTs = await txn.commit({ timeoutMs: commitTimeoutMs(prng) });
    };
    const manually = async (): Promise<void> => {
      const txn = await transactions.begin(TEXT, options);
      await run(txn).finally(() => txn.rollback());
    };
    const done = prng.ratio(1, 4) ? manually() : transactions.run(TEXT, run, { ...options, retry: prng.pick([0, 2]) });
    return this.settle(done, () => call);
  }

  private async steps(attempt: Attempt, choices: readonly (typeof STEPS)[number][]): Promise<void> {
    const { prng } = this;
    const { call, txn } = attempt;
    for (let left = prng.range(1, 4); left > 0; left--) {
      const [step, key] = [prng.pick(choices), this.someKey()];
      const written = call.writes.get(key)?.kind;
      if (step === "insert") await this.insert(attempt);
      else if (step === "scan") await this.scan(attempt, SUMS.slice(SUMS.indexOf(key)).slice(0, prng.range(1, 4)));
      else if (step === "get" && (written ?? "add") === "add")
        this.noteRead(call, key, await (txn.isPessimistic || prng.ratio(1, 4) ? txn.getForUpdate(key) : txn.get(key)));
      else if (step === "add" && written === undefined) await this.add(attempt, key);
      else if (step === "put" && written === undefined) await this.put(attempt, key);
    }
  }

  private async add({ call, txn }: Attempt, key: string): Promise<void> {
    const { by, kind: _, ...options } = this.noteAdd(call, key);
    // The first of two adds would create the key without the initial TTL.
    const first = options.initialTtlSeconds === undefined && this.prng.ratio(1, 6) ? this.someAddend() : 0n;
    if (first !== 0n) await txn.add(key, this.inSomeType(first));
    await txn.add(key, this.inSomeType(by - first), options);
  }

  private async put({ call, txn }: Attempt, key: string): Promise<void> {
    if (call.writes.size === 0 || this.prng.ratio(1, 2)) return txn.put(key, this.notePut(call, key));
    call.writes.set(key, { kind: "delete" });
    await txn.delete(key);
  }

  /** Some events are duplicates, whose adds must not count. */
  private async insert({ call, txn }: Attempt): Promise<void> {
    const { prng, shared } = this;
    const key = `${EVENTS}${prng.ratio(1, 8) ? shared.events : ++shared.events}`;
    if (call.writes.has(key)) return;
    call.writes.set(key, { kind: "insert", value: `${call.id}` });
    await txn.insert(key, `${call.id}`);
  }

  private async scan({ call, txn }: Attempt, keys: readonly string[]): Promise<void> {
    if (txn.isPessimistic) return;
    const pairs = await txn.scan({ start: keys[0], end: `${keys.at(-1)}~` }).toArray();
    for (const key of keys) {
      if ((call.writes.get(key)?.kind ?? "add") === "add")
        this.noteRead(call, key, pairs.find((pair) => pair.key === key)?.value);
    }
  }

  private noteRead(call: Call, key: string, value: string | undefined): void {
    const write = call.writes.get(key);
    call.reads.push({ key, value, own: write?.kind === "add" ? write.by : undefined });
    if (write === undefined) this.shared.seen.set(key, numberIn(value) ?? 0n);
  }

  private notePut(call: Call, key: string): string {
    const { prng } = this;
    const isText = key === MIXED && prng.ratio(1, 3);
    const value = isText ? `text${call.id}`.padEnd(prng.pick([0, LONG_BYTES]), ".") : `${this.someAmount()}`;
    call.writes.set(key, { kind: "put", value });
    return value;
  }

  private noteAdd(call: Call, key: string): Add {
    const { prng, shared } = this;
    const by = this.someAddend();
    const likely = (shared.seen.get(key) ?? 0n) + by;
    const wide = by < 0n ? { min: 0n } : { max: 2n * ADDEND_LIMIT };
    const tight = prng.pick([{ min: likely }, { max: likely }, { min: likely + 1n }, { max: likely - 1n }]);
    // Adds renew a hot key so often that it expires only with a short TTL.
    const ttlSeconds = key === hotKey(this.cluster.deps.options.seed) ? 0.125 : 1;
    const ttl = key === EXPIRING ? prng.pick([{}, { ttlSeconds }, { initialTtlSeconds: 2 * ttlSeconds }]) : {};
    const add: Add = { kind: "add", by, ...prng.pick([{}, {}, {}, {}, wide, wide, wide, tight]), ...ttl };
    call.writes.set(key, add);
    return add;
  }

  private someWay(): Way {
    const { prng } = this;
    const isolation = prng.ratio(2, 3) ? "serializable" : "snapshot";
    return { isolation, pessimistic: prng.ratio(1, 8), asyncCommit: prng.ratio(3, 4), onePc: prng.ratio(7, 8) };
  }

  private someKey(): (typeof SUMS)[number] {
    const { hotPercent, seed } = this.cluster.deps.options;
    return this.prng.ratio(hotPercent, 100) ? hotKey(seed) : this.prng.pick(SUMS);
  }

  private someAmount(): bigint {
    const { prng } = this;
    return ((BigInt(prng.nextU32()) << 32n) + BigInt(prng.nextU32())) % ADDEND_LIMIT;
  }

  private someAddend(): bigint {
    return this.someAmount() * this.prng.pick([1n, -1n]);
  }

  private inSomeType(by: bigint): number | bigint {
    return this.prng.ratio(1, 2) ? Number(by) : by;
  }
}
