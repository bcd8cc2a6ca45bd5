/** The pairs of a client that was opened with `readOnly`. */
import { readOnlyError } from "../errors.js";
import type { PairAccess } from "./access.js";

/** Returns `pairs` with every write refused, also one that would have found nothing to change. */
export function readOnlyPairs(pairs: PairAccess): PairAccess {
  const refuse = (): Promise<never> => Promise.reject(readOnlyError());
  return {
    mode: pairs.mode,
    readRule: pairs.readRule,
    get: pairs.get.bind(pairs),
    batchGet: pairs.batchGet.bind(pairs),
    ttl: pairs.ttl.bind(pairs),
    scan: pairs.scan.bind(pairs),
    count: pairs.count.bind(pairs),
    checksum: pairs.checksum.bind(pairs),
    put: refuse,
    delete: refuse,
    write: refuse,
    increment: refuse,
    swap: refuse,
    expire: refuse,
    deleteRange: refuse,
  };
}
