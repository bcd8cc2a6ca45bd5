/** Every call of the adapters for Level and Keyv, for programs whose calls overlap. */
import type { KeyvRutile } from "../../../../src/open/keyv.js";
import type { RutileLevel } from "../../../../src/open/level.js";
import type { Ledger, Write } from "./ledger.js";
import { type Draw, type Face, same } from "./wave.js";

/** Level also promises that a read does not see a write that is called after it. */
export async function levelFace(db: RutileLevel, ledger: Ledger, draw: Draw): Promise<Face> {
  await db.open();
  const someRange = () => {
    const { keys, range } = draw.range();
    const { end: lt, limit, reverse, start: gte } = range;
    return { keys, range: { gte, lt, limit, reverse } };
  };
  const writes = {
    put: () => {
      const [key, value] = [draw.key(), draw.value()];
      return ledger.write([[key, value]], db.put(key, value));
    },
    del: () => {
      const key = draw.key();
      return ledger.write([[key, undefined]], db.del(key));
    },
    batch: () => {
      const all = draw.writes();
      const operations = all.map(([key, value]) =>
        value === undefined ? ({ type: "del", key } as const) : ({ type: "put", key, value } as const),
      );
      return ledger.write(all, db.batch(operations));
    },
    clear: () => {
      const { keys, range } = someRange();
      return ledger.write(ledger.deletions(keys, range.limit), db.clear(range));
    },
  };
  const reads = {
    get: () => {
      const key = draw.key();
      return ledger.read([key], Promise.all([db.get(key)]), true);
    },
    getMany: () => {
      const keys = draw.some(() => draw.key());
      return ledger.read(keys, db.getMany(keys), true);
    },
    iterator: () => {
      const { keys, range } = someRange();
      return ledger.scan(keys, range.limit, db.iterator(range).all(), true);
    },
    snapshot: () => {
      const [keys, snapshot] = [draw.some(() => draw.key()), db.snapshot()];
      const call = Promise.all([db.getMany(keys, { snapshot }), db.hasMany(keys, { snapshot })]);
      const values = call.then(([found, has]) => {
        same(
          has,
          found.map((value) => value !== undefined),
        );
        return found;
      });
      return ledger.read(keys, values, true).finally(() => snapshot.close());
    },
  };
  return { writes, reads, long: {}, pairs: () => db.iterator().all(), close: () => db.close() };
}

/** The adapter is not awaited until it is open, so the first calls also overlap with that. */
export function keyvFace(store: KeyvRutile, ledger: Ledger, draw: Draw): Face {
  const writes = {
    set: () => {
      const [key, value] = [draw.key(), draw.value()];
      return ledger.write([[key, value]], store.set(key, value));
    },
    delete: async () => {
      const key = draw.key();
      const exists = ledger.latest(key) !== undefined;
      same(await ledger.write([[key, undefined]], store.delete(key)), exists);
    },
  };
  const reads = {
    get: () => {
      const key = draw.key();
      return ledger.read([key], Promise.all([store.get(key)]));
    },
    getMany: () => {
      const keys = draw.some(() => draw.key());
      return ledger.read(keys, store.getMany(keys));
    },
  };
  const clear = () => ledger.write(ledger.deletions(ledger.pairs().map(([key]) => key)), store.clear());
  const pairs = async (): Promise<Write[]> => {
    const all: Write[] = [];
    for await (const pair of store.iterator()) all.push(pair);
    return all;
  };
  return { writes, reads, long: { clear }, pairs, close: () => store.disconnect() };
}
