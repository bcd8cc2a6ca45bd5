/** When a key is dead, for transactional and for raw keys. Pure. Keys carry the data prefix. */
import { type KeyRange, nextKey } from "../../../base/index.js";
import { keyTs, parseWrite, WRITE_TYPE } from "../../../format/codec/index.js";
import { AFTER_VERSIONS, TS_BYTES, versioned } from "../../mvcc/index.js";
import type { RawFormat } from "../../raw/index.js";

/** What one entry says about its key. */
export interface Verdict {
  /** From this time on the entry shows nothing; undefined if that time never comes, or is not known. */
  readonly deadFrom: bigint | undefined;
  readonly hidesOlder: boolean;
}

export interface KeyRules {
  readonly cf: "default" | "write";
  /** Whether a key has many entries, which end with a timestamp and sort newest first. */
  readonly isVersioned: boolean;
  /** `time` is a timestamp for transactional keys, and seconds for raw ones. Throws for damaged bytes. */
  judge(key: Uint8Array, value: Uint8Array, time: bigint): Verdict;
}

const ALIVE: Verdict = { deadFrom: undefined, hidesOlder: true };

/** Lock and Rollback records count too: above its timestamp they are a conflict for a read with rcCheckTs. */
export const TXN_RULES: KeyRules = {
  cf: "write",
  isVersioned: true,
  judge(key, value) {
    const { expiresTs, type } = parseWrite(value);
    if (type === WRITE_TYPE.put && expiresTs === 0n) return ALIVE;
    const commitTs = keyTs(key);
    const hidesOlder = type === WRITE_TYPE.put || type === WRITE_TYPE.delete;
    return { deadFrom: expiresTs > commitTs ? expiresTs : commitTs, hidesOlder };
  },
};

export function rawRules(format: RawFormat): KeyRules {
  return {
    cf: "default",
    isVersioned: format.versioned,
    judge(_key, value, time) {
      if (format.liveValue(value, Number(time)) !== undefined) return ALIVE;
      // A deletion also holds after the clock was set back.
      return { deadFrom: format.liveValue(value, 0) === undefined ? 0n : time, hidesOlder: true };
    },
  };
}

/** Returns the range of all entries of the key to which `entryKey` belongs, in arrays of its own. */
export function entriesOf({ isVersioned }: KeyRules, entryKey: Uint8Array): KeyRange {
  const length = isVersioned ? Math.max(1, entryKey.length - TS_BYTES) : entryKey.length;
  const start = new Uint8Array(entryKey.subarray(0, length));
  return { start, end: isVersioned ? versioned(start, AFTER_VERSIONS) : nextKey(start) };
}
