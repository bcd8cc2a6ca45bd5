/** A program that makes every call on pairs, raw or transactional, and tells the model what it gets. */
import type { Prng } from "../../../src/base/index.js";
import type { TextForm } from "../../../src/client/coding.js";
import type { ClientPorts } from "../../../src/client/connect.js";
import { ClientError } from "../../../src/client/errors.js";
import type { PairOperations } from "../../../src/client/pairs/operations.js";
import type { Increment } from "../checkers/increments.js";
import { DONE, type Operation, type Outcome, type Value } from "../history.js";
import type { SimHost } from "../machine/host.js";
import type { SimOptions } from "../options.js";
import { COUNTER, STILL, STILL_PREFIX } from "./keys.js";
import { type CallsModel, LONG_TTL_SECONDS, stillChecksum, stillValue } from "./model.js";

/** Most programs give up soon, so that few of them wait in a long backoff when a fault is over. */
const TIMEOUTS_MS = [5_000, 1_500, 1_500];
/** Most values per key that a worker remembers, as expected values of its swaps. */
const REMEMBERED_MAX = 4;
/** What faults may do to a call. Any other error fails the run. */
const EXPECTED = /^RUTILE:Client:(Timeout|Undetermined|DiskFull|(Store|Region|Pd)Unavailable)$/;

export interface WorkerDeps {
  readonly number: number;
  readonly host: SimHost;
  readonly ports: ClientPorts;
  readonly model: CallsModel;
  readonly prng: Prng;
  readonly options: SimOptions;
}

type Pair = { readonly key: string; readonly value: string };
/** Makes a call; resolves with whether it has succeeded. */
type Step = () => Promise<boolean>;
export type Weighted = readonly [weight: number, step: Step];
/** What a call that has thrown may have written. */
export type Effect = "none" | "unknown";

export const GET: Operation = { kind: "get" };

export function isFault({ code }: ClientError): boolean {
  return EXPECTED.test(code);
}

/** Returns the options of a worker's clients. */
export function configOf({ number, options }: WorkerDeps): {
  timeoutMs: number;
  requestTimeoutMs: number;
} {
  return {
    timeoutMs: TIMEOUTS_MS[number % TIMEOUTS_MS.length] as number,
    requestTimeoutMs: options.requestTimeoutUs / 1000,
  };
}

export function seen(value: string | undefined): Outcome {
  return { seen: value ?? null, swapped: false };
}

async function collect(pairs: AsyncIterable<Pair>): Promise<Pair[]> {
  const all: Pair[] = [];
  for await (const pair of pairs) all.push(pair);
  return all;
}

export abstract class CallsWorker {
  protected abstract readonly kind: "raw" | "txn";
  private readonly remembered = new Map<string, Value[]>();
  /** Each step is listed as often as its weight says. */
  private readonly steps: readonly Step[];

  constructor(
    protected readonly deps: WorkerDeps,
    protected readonly plain: PairOperations<TextForm>,
  ) {
    const weights: Weighted[] = [
      [12, () => this.get(this.someKey())],
      [10, () => this.put(this.someKey())],
      [6, () => this.swap()],
      ...this.ownSteps(),
      [2, () => this.batchGet()],
      [2, () => this.scan()],
      [2, () => this.batchWrite()],
      [2, () => this.increment(deps.prng.ratio(1, 5) ? 0 : 1)],
      [1, () => this.delete()],
      // It would end a watch of raw keys.
      [deps.options.watched === "raw" ? 0 : 1, () => this.deleteRange()],
      [2, () => this.readStill()],
    ];
    this.steps = weights.flatMap(([weight, step]) => Array<Step>(weight).fill(step));
  }

  /** Returns the steps that only this kind of client has. */
  protected abstract ownSteps(): Weighted[];

  /** Returns undefined for an error that no fault explains. */
  protected abstract effectOf(error: ClientError): Effect | undefined;

  /** Makes a random call. Sometimes it makes several at once, which then share a frame. */
  async anything(): Promise<void> {
    const { prng } = this.deps;
    const count = prng.pick([1, 1, 1, 1, 1, 3]);
    await Promise.all(Array.from({ length: count }, () => prng.pick(this.steps)()));
  }

  /** Writes the keys that never change. Where keys can expire, the first one does so after the run. */
  writeStill(): Promise<boolean> {
    const ttlSeconds = this.deps.model.hasTtl ? LONG_TTL_SECONDS : Infinity;
    const pairs = STILL.map((key, i) => ({
      key,
      value: stillValue(key),
      ttlSeconds: i === 0 ? ttlSeconds : Infinity,
    }));
    return this.attempt(() => this.plain.batchPut(pairs));
  }

  get(key: string): Promise<boolean> {
    return this.record([[key, GET]], async () => [seen(await this.plain.get(key))]);
  }

  put(key: string, mayExpire = true): Promise<boolean> {
    const { model, prng } = this.deps;
    const { ttlSeconds, value } = model.fresh(prng, mayExpire);
    return this.write([[key, value]], () => this.plain.put(key, value, { ttlSeconds }));
  }

  /** By 0 it only reads the counter. */
  increment(by: 0 | 1): Promise<boolean> {
    const { host, model } = this.deps;
    const increment: Increment = { by, calledUs: host.localUs };
    model.increments.push(increment);
    return this.attempt(
      async () => {
        const { plain } = this;
        // Only the first increments give it an expiry; the later ones must keep that.
        const options = model.hasTtl && !model.counterExpires ? { ttlSeconds: LONG_TTL_SECONDS } : {};
        const sum = await (by === 0 ? plain.get(COUNTER) : plain.increment(COUNTER, by, options));
        increment.end = { sum: Number(sum ?? 0), returnedUs: host.localUs };
        if (by === 0 && model.counterExpires) {
          model.expectLongTtl(COUNTER, await plain.ttl(COUNTER), host.localUs);
        }
        model.counterExpires ||= by === 1 && model.hasTtl;
      },
      () => model.increments.splice(model.increments.indexOf(increment), 1),
    );
  }

  /** Checks that all keys that never change are there. */
  checkStill(): Promise<boolean> {
    const { model, ports } = this.deps;
    return this.attempt(async () => {
      const sum = await this.plain.checksum({ prefix: STILL_PREFIX });
      model.expect("checksum", sum, stillChecksum(STILL, ports.mode, this.kind));
    });
  }

  private delete(): Promise<boolean> {
    const key = this.someKey();
    return this.write([[key, null]], () => this.plain.delete(key));
  }

  private swap(): Promise<boolean> {
    const { model, prng } = this.deps;
    const key = this.someKey(model.registers.swapped);
    const expected = prng.pick(this.remembered.get(key) ?? [null]);
    const { ttlSeconds, value } = model.fresh(prng);
    return this.record([[key, model.swapOf(expected, value)]], async () => {
      const { previous, swapped } = await this.plain.compareAndSwap(key, expected ?? undefined, value, { ttlSeconds });
      return [{ seen: previous ?? null, swapped }];
    });
  }

  private batchGet(): Promise<boolean> {
    const keys = this.someKeys(this.deps.model.registers.all);
    return this.record(
      keys.map((key) => [key, GET]),
      async () => (await this.plain.batchGet(keys)).map(seen),
    );
  }

  /** A scan reads each key of its range, up to the last one that its limit lets it return. */
  private scan(): Promise<boolean> {
    const { model, prng } = this.deps;
    const { keys, range } = this.someRange(model.registers.all);
    const options = { ...range, limit: prng.pick([1, 3, 100]), pageSize: prng.pick([1, 2, 256]) };
    const isReverse = prng.ratio(1, 2);
    if (isReverse) keys.reverse();
    return this.record(
      keys.map((key) => [key, GET]),
      async () => {
        const { plain } = this;
        const pairs = await collect(isReverse ? plain.reverseScan(options) : plain.scan(options));
        const found = new Map(pairs.map(({ key, value }) => [key, value]));
        const got = pairs.map(({ key }) => key);
        const inOrder = keys.filter((key) => found.has(key)).slice(0, options.limit);
        model.expect(`a scan of ${keys}`, got, inOrder);
        const count = got.length < options.limit ? keys.length : keys.indexOf(`${got.at(-1)}`) + 1;
        return keys.slice(0, count).map((key) => seen(found.get(key)));
      },
    );
  }

  private batchWrite(): Promise<boolean> {
    const { model, prng } = this.deps;
    const keys = this.someKeys(prng.pick([model.registers.plain, model.registers.swapped]));
    const client = this.plain;
    const how = prng.pick(["batchPut", "batchPut", "batch", "batch", "batchDelete"] as const);
    const deletes = keys.slice(0, { batchPut: 0, batch: 1, batchDelete: keys.length }[how]);
    const puts = keys.slice(deletes.length).map((key) => ({ key, ...model.fresh(prng) }));
    const writes = keys.map((key) => [key, puts.find((put) => put.key === key)?.value ?? null] as const);
    return this.write(writes, () => {
      if (how === "batchPut") return client.batchPut(puts);
      if (how === "batchDelete") return client.batchDelete(deletes);
      const batch = client.batch();
      for (const key of deletes) batch.delete(key);
      for (const { key, ttlSeconds, value } of puts) batch.put(key, value, { ttlSeconds });
      return batch.write();
    });
  }

  private deleteRange(): Promise<boolean> {
    const { keys, range } = this.someRange(this.deps.model.registers.plain);
    return this.write(
      keys.map((key) => [key, null]),
      () => this.plain.deleteRange(range),
    );
  }

  private readStill(): Promise<boolean> {
    const { host, model, ports, prng } = this.deps;
    const { plain } = this;
    const { keys, range } = this.someRange(STILL);
    const [first] = keys as [string];
    const calls = [
      async () => model.expect(`count of ${keys}`, await plain.count(range), keys.length),
      async () => {
        const sum = await plain.checksum(range);
        model.expect(`checksum of ${keys}`, sum, stillChecksum(keys, ports.mode, this.kind));
      },
      async () => {
        const pairs = await collect(plain.scan({ ...range, keyOnly: true, pageSize: 3 }));
        const right = keys.map((key) => ({ key, value: "" }));
        model.expect(`a scan of the keys ${keys}`, pairs, right);
      },
    ];
    const readTtl = async (): Promise<void> => {
      const seconds = await plain.ttl(first);
      if (first === STILL[0]) model.expectLongTtl(first, seconds, host.localUs);
      else model.expect(`ttl(${first})`, seconds, Infinity);
    };
    return this.attempt(prng.pick(model.hasTtl ? [...calls, readTtl] : calls));
  }

  protected someKey(keys = this.deps.model.registers.all): string {
    const { model, options, prng } = this.deps;
    const isHot = keys.includes(model.hottest) && prng.below(100) < options.hotPercent;
    return isHot ? model.hottest : prng.pick(keys);
  }

  /** Returns up to three different keys, in any order. */
  protected someKeys(keys: readonly string[]): string[] {
    const { prng } = this.deps;
    return [...new Set([this.someKey(keys), prng.pick(keys), prng.pick(keys)])];
  }

  private someRange(all: readonly string[]): {
    keys: string[];
    range: { start: string; end: string };
  } {
    const { prng } = this.deps;
    const from = prng.below(all.length);
    const keys = all.slice(from, from + 1 + prng.below(all.length - from));
    // The end is exclusive, so it may be the next key itself.
    const end = all[from + keys.length] ?? `${keys.at(-1)}~`;
    return { keys, range: { start: keys[0] as string, end } };
  }

  protected write(writes: readonly (readonly [string, Value])[], call: () => Promise<void>): Promise<boolean> {
    return this.record(
      writes.map(([key, value]) => [key, this.deps.model.writeOf(value)]),
      () => call().then(() => writes.map(() => DONE)),
    );
  }

  /** Records a call as one operation for each key. Those without an outcome stay open. */
  protected record(
    operations: readonly (readonly [string, Operation])[],
    call: () => Promise<readonly Outcome[]>,
  ): Promise<boolean> {
    const { host, model, number } = this.deps;
    const { history } = model;
    const records = operations.map(([key, what]) => history.call(number, key, what, host.localUs));
    return this.attempt(
      async () => {
        const outcomes = await call();
        for (const [i, record] of records.entries()) {
          const outcome = outcomes[i];
          if (outcome === undefined) return;
          history.complete(record, outcome, host.localUs);
          const { key, operation } = record;
          const hasWritten = operation.kind === "put" || (operation.kind === "cas" && outcome.swapped);
          const values = [...(this.remembered.get(key) ?? []), hasWritten ? operation.value : outcome.seen];
          this.remembered.set(key, values.slice(-REMEMBERED_MAX));
        }
      },
      () => history.withdraw(records),
    );
  }

  /** Calls `onNoEffect` if the call fails in a way which promises that it has written nothing. */
  protected async attempt(call: () => Promise<void>, onNoEffect?: () => void): Promise<boolean> {
    try {
      await call();
      return true;
    } catch (error) {
      const effect = error instanceof ClientError ? this.effectOf(error) : undefined;
      if (effect === undefined) throw error;
      if (effect === "none") onNoEffect?.();
      return false;
    }
  }
}
