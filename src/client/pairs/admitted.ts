/** The pairs of a client behind the bound of waiting calls (../admission.ts). Hot path. */
import { ADMISSION } from "../admission.js";
import { mapKey } from "../arguments.js";
import type { ScanPages } from "../region/scan.js";
import type { PairAccess } from "./access.js";

/** Returns `pairs` with calls that may throw TooManyPending, before they return a promise. */
export function admittedPairs(pairs: PairAccess): PairAccess {
  /** By map key: the keys whose first increment is waiting. Further increments share its write, or the next. */
  const incremented = new Set<string>();
  return {
    mode: pairs.mode,
    readRule: pairs.readRule,
    get: (key, options) => ADMISSION.run("read", () => pairs.get(key, options), 0, key.length),
    ttl: (key, options) => ADMISSION.run("read", () => pairs.ttl(key, options), 0, key.length),
    batchGet: (keys, options) => {
      const bytes = keys.reduce((sum, key) => sum + key.length, 0);
      return ADMISSION.run("read", () => pairs.batchGet(keys, options), keys.length, bytes);
    },
    put: (key, value, options) =>
      ADMISSION.run("write", () => pairs.put(key, value, options), 0, key.length + value.length),
    delete: (key, options) => ADMISSION.run("write", () => pairs.delete(key, options), 0, key.length),
    expire: (key, seconds, options) => ADMISSION.run("write", () => pairs.expire(key, seconds, options), 0, key.length),
    write: (puts, deletes, options) => {
      let bytes = 0;
      for (const { key, value } of puts) bytes += key.length + value.length;
      for (const { key } of deletes) bytes += key.length;
      return ADMISSION.run("write", () => pairs.write(puts, deletes, options), puts.length + deletes.length, bytes);
    },
    swap: (swap, options) => {
      const bytes = swap.key.length + (swap.expected?.length ?? 0) + (swap.value?.length ?? 0);
      return ADMISSION.run("write", () => pairs.swap(swap, options), 0, bytes);
    },
    increment: (key, by, options) => {
      const name = mapKey(key);
      const add = (): Promise<number> => pairs.increment(key, by, options);
      if (incremented.has(name)) return ADMISSION.run("joined", add, 0, key.length);
      const sum = ADMISSION.run("counter", add, 0, key.length);
      incremented.add(name);
      return sum.finally(() => incremented.delete(name));
    },
    scan: (plan, options, reverse) => admittedPages(ADMISSION.enter("range"), () => pairs.scan(plan, options, reverse)),
    deleteRange: (...given) => ADMISSION.run("transaction", () => pairs.deleteRange(...given)),
    count: (...given) => ADMISSION.run("range", () => pairs.count(...given)),
    checksum: (...given) => ADMISSION.run("range", () => pairs.checksum(...given)),
  };
}

/** A scan counts until its first page, which its caller asks for at once. After that, its reader sets the pace. */
async function* admittedPages(leave: () => void, begin: () => ScanPages): ScanPages {
  try {
    for await (const page of begin()) {
      leave();
      yield page;
    }
  } finally {
    leave();
  }
}
