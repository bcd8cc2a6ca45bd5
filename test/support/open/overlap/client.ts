/** Every call of open()'s client, for programs whose calls overlap. */
import { ok, rejects } from "node:assert/strict";
import type { Client, ClientError, Scan, TextForm } from "../../../../src/open/index.js";
import type { Ledger, Value, Write } from "./ledger.js";
import { type Calls, type Draw, type Face, same } from "./wave.js";

type Db = Client<TextForm>;

/** No test runs for so long. */
const TTL_SECONDS = 100_000;

async function pairsOf(scan: Scan<string, string>): Promise<Write[]> {
  return (await scan.toArray()).map(({ key, value }) => [key, value]);
}

function writesOf(db: Db, ledger: Ledger, draw: Draw): Calls {
  const { prng } = draw;
  const options = () => prng.pick([{}, {}, { ttlSeconds: TTL_SECONDS }, { timeoutMs: Infinity }]);
  /** Gives a call a key, and the value that the key has when the call takes effect. */
  const onKey = (call: (key: string, previous: Value) => Promise<unknown>) => () => {
    const key = draw.key();
    return call(key, ledger.latest(key));
  };
  return {
    put: onKey((key) => {
      const value = draw.value();
      return ledger.write([[key, value]], db.put(key, value, options()));
    }),
    delete: onKey((key) => ledger.write([[key, undefined]], db.delete(key))),
    batchPut: () => {
      const pairs = draw.some(() => ({ key: draw.key(), value: draw.value() }));
      return ledger.write(
        pairs.map(({ key, value }) => [key, value]),
        db.batchPut(pairs, options()),
      );
    },
    batchDelete: () => {
      const keys = draw.some(() => draw.key());
      return ledger.write(ledger.deletions(keys), db.batchDelete(keys));
    },
    batch: () => {
      const [writes, batch] = [draw.writes(), db.batch()];
      for (const [key, value] of writes) {
        if (value === undefined) batch.delete(key);
        else batch.put(key, value);
      }
      return ledger.write(writes, batch.write());
    },
    deleteRange: () => {
      const { keys, range } = draw.range(false);
      return ledger.write(ledger.deletions(keys, range.limit), db.deleteRange(range));
    },
    increment: onKey(async (key, previous = "0") => {
      const call = db.increment(key, 3, options());
      if (!/^\d+$/.test(previous)) return rejects(call, { code: "RUTILE:Client:NotANumber" });
      const sum = Number(previous) + 3;
      same(await ledger.write([[key, String(sum)]], call), sum);
    }),
    compareAndSwap: onKey(async (key, previous) => {
      const [expected, value] = [prng.pick([previous, previous, undefined, ""]), draw.value()];
      const swapped = expected === previous;
      const call = db.compareAndSwap(key, expected, value, options());
      same(await ledger.write(swapped ? [[key, value]] : [], call), { swapped, previous });
    }),
    compareAndDelete: onKey(async (key, previous) => {
      const expected = prng.pick([previous ?? "", "other"]);
      const deleted = expected === previous;
      const call = db.compareAndDelete(key, expected);
      same(await ledger.write(deleted ? [[key, undefined]] : [], call), { deleted, previous });
    }),
    getAndDelete: onKey(async (key, previous) =>
      same(await ledger.write([[key, undefined]], db.getAndDelete(key)), previous),
    ),
    expire: onKey(async (key, previous) => {
      const call = db.expire(key, prng.pick([null, TTL_SECONDS]));
      same(await ledger.write([[key, previous]], call), previous !== undefined);
    }),
  };
}

function readsOf(db: Db, ledger: Ledger, draw: Draw): Calls {
  const counts = async (keys: string[], limit: number, call: Promise<number>): Promise<void> => {
    const possible = ledger.during(keys);
    const count = await call;
    const least = possible().filter((values) => !values.includes(undefined)).length;
    const most = possible().filter((values) => values.some((it) => it !== undefined)).length;
    const isRight = Math.min(least, limit) <= count && count <= Math.min(most, limit);
    ok(isRight, `${count} keys, expected ${least} to ${most}, and at most ${limit}`);
  };
  return {
    get: () => {
      const key = draw.key();
      return ledger.read([key], Promise.all([db.get(key)]));
    },
    batchGet: () => {
      const keys = draw.some(() => draw.key());
      return ledger.read(keys, db.batchGet(keys));
    },
    scan: () => {
      const { keys, range } = draw.range();
      return ledger.scan(keys, range.limit, pairsOf(db.scan({ pageSize: 4, ...range })));
    },
    snapshot: () => {
      const { keys, range } = draw.range(true);
      const call = db.snapshot().then((it) => pairsOf(it.reverseScan(range)).finally(() => it.close()));
      return ledger.scan(keys, range.limit, call);
    },
    ttl: () => {
      const key = draw.key();
      return counts(
        [key],
        1,
        db.ttl(key).then((left) => Number(left !== undefined)),
      );
    },
    count: () => {
      const { keys, range } = draw.range(false);
      return counts(keys, range.limit, db.count(range));
    },
    checksum: () => {
      const { keys, range } = draw.range(false);
      return counts(
        keys,
        range.limit,
        db.checksum(range).then(({ totalKvs }) => Number(totalKvs)),
      );
    },
  };
}

/** Makes all calls of a transaction at once, its end included, on keys of its own. Each has one right result. */
async function transactionAtOnce(db: Db, draw: Draw, losesLocks: boolean): Promise<void> {
  const { prng } = draw;
  const prefix = `${draw.space}t${draw.unique()}`;
  const keys = ["a", "b", "c"].map((name) => prefix + name);
  const pessimistic = prng.ratio(1, 2);
  const isolation = prng.pick(["snapshot", "readCommitted", "serializable"] as const);
  // Drawn before the first await, so that the seed alone decides them.
  const steps = Array.from({ length: prng.below(12) }, () => ({
    kind: prng.below(9),
    key: prng.pick(keys),
    value: draw.value(),
  }));
  const model = new Map([[`${prefix}a`, "stored"]]);
  const pairs = () => keys.filter((key) => model.has(key)).map((key) => [key, model.get(key)]);
  await db.put(`${prefix}a`, "stored");
  const txn = await db.begin({ pessimistic, isolation });
  const gives = async (call: Promise<unknown>, expected: unknown) => same(await call, expected);
  const calls = steps.map(({ key, kind, value }) => {
    const previous = model.get(key);
    if (kind < 2) model.set(key, value);
    if (kind === 2) model.delete(key);
    return [
      () => txn.put(key, value),
      () => (previous === undefined ? txn.insert(key, value) : txn.put(key, value)),
      () => txn.delete(key),
      () => gives(txn.expire(key, TTL_SECONDS), previous !== undefined),
      () => gives(txn.get(key), previous),
      () => gives(txn.getForUpdate(key), previous),
      () =>
        gives(
          txn.ttl(key).then((left) => left === undefined),
          previous === undefined,
        ),
      () =>
        gives(
          txn.batchGet(keys),
          keys.map((it) => model.get(it)),
        ),
      () => gives(pairsOf(txn.scan({ prefix, pageSize: 1 })), pairs()),
    ][kind]?.();
  });
  const commit = txn.commit().then(pairs, (error: ClientError) => {
    if (!losesLocks || error.code !== "RUTILE:Client:TxnAborted") throw error;
    return [[`${prefix}a`, "stored"]];
  });
  const [expected] = await Promise.all([commit, ...calls]);
  same(await pairsOf(db.scan({ prefix })), expected);
}

function longOf(db: Db, ledger: Ledger, draw: Draw, losesLocks: boolean): Calls {
  const sums = new Set<number>();
  const [first, last] = [`${draw.space}a sum`, `${draw.space}z sum`];
  return {
    begin: () => transactionAtOnce(db, draw, losesLocks),
    transaction: async () => {
      const sum = await db.json.transaction(
        async (txn) => {
          const [a = 0, z = 0] = await txn.batchGet<number>([first, last]);
          same(a, z);
          await Promise.all([txn.put(first, a + 1), txn.put(last, z + 1)]);
          return a + 1;
        },
        { pessimistic: draw.prng.ratio(1, 2), retry: Infinity },
      );
      ok(!sums.has(sum), `two transactions have counted to ${sum}`);
      sums.add(sum);
    },
    watch: async () => {
      const key = draw.key();
      const watch = db.watch(key);
      const values = [draw.unique(), draw.value(), draw.unique()];
      await Promise.all(values.map((value) => ledger.write([[key, value]], db.put(key, value))));
      const seen: Value[] = [];
      for await (const { value } of watch) {
        if (seen.length > 0 || value === values[0]) seen.push(value);
        if (seen.length === values.length) break;
      }
      same(seen, values);
    },
  };
}

/** If the store `losesLocks`, as in a restart, a commit may be aborted; it must then have written nothing. */
export function clientFace({ text: db }: Client, ledger: Ledger, draw: Draw, losesLocks = false): Face {
  return {
    writes: writesOf(db, ledger, draw),
    reads: readsOf(db, ledger, draw),
    long: longOf(db, ledger, draw, losesLocks),
    pairs: () => pairsOf(db.scan({ prefix: `${draw.space}k` })),
    close: () => db.close(),
  };
}
