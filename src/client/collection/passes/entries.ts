/** Finds the entries that a page of records lacks, for builds and checks. */
import { equalBytes, MIB } from "../../../base/index.js";
import { mapKey } from "../../arguments.js";
import { UndecodableError } from "../../coding.js";
import type { ClientError } from "../../errors.js";
import { ONE_PC_KEYS_MAX } from "../../txn/commit/plan.js";
import { TxnTooLargeError } from "../../txn/errors.js";
import { isSameExpiry } from "../../txn/expiry.js";
import type { StoredIndex } from "../definition.js";
import { InvalidRecordError } from "../errors.js";
import { type LongIntegers, type RecordVersion, unlessInvalid } from "../layout.js";
import { type PlannedWrite, uniqueError } from "../write_plan.js";
import type { CollectionWriter } from "../writer.js";
import type { PageEntry } from "./steps.js";

/** A record may have any number of entries, and several pages are in memory at once. A page with more is halved. */
const PAGE_BYTES_MAX = 4 * MIB;
/** What the objects of an entry count as. So a page also has few enough keys for one phase. */
const ENTRY_BYTES = PAGE_BYTES_MAX / ONE_PC_KEYS_MAX;

export interface PageTerms {
  readonly long: LongIntegers;
  readonly reads: boolean;
  /** Whether a single record may exceed PAGE_BYTES_MAX, as in the retries that rounds.ts runs in turn. */
  readonly isAlone: boolean;
}

interface MissingEntries {
  readonly writes: PlannedWrite[];
  /** One for each record that can have no entry. */
  readonly errors: ClientError[];
  /** Whether some of the entries are known to exist. */
  readonly hasMet: boolean;
}

/** Returns the entries that these records lack. Without `reads` that is all of them, and unique ones are inserted. */
export async function missingEntries(
  writer: CollectionWriter,
  index: StoredIndex,
  records: readonly PageEntry[],
  { isAlone, long, reads }: PageTerms,
): Promise<MissingEntries> {
  const { layout } = writer;
  const errors: ClientError[] = [];
  const wanted: { readonly key: Uint8Array; readonly version: RecordVersion }[] = [];
  let bytes = 0;
  for (const record of records) {
    try {
      const version = layout.stored(record.key, record);
      for (const key of layout.entryKeys(index, version, long)) {
        wanted.push({ key, version });
        bytes += ENTRY_BYTES + key.length + (index.covering ? record.value.length : record.key.length);
      }
    } catch (error) {
      if (!(error instanceof InvalidRecordError || error instanceof UndecodableError)) throw error;
      errors.push(error);
    }
    if (bytes > PAGE_BYTES_MAX && (records.length > 1 || !isAlone))
      throw new TxnTooLargeError("a page", bytes, PAGE_BYTES_MAX);
  }
  if (reads) await writer.load(wanted.map(({ key }) => key));
  const writes = new Map<string, PlannedWrite>();
  const isInsert = index.unique && !reads;
  for (const { key, version } of wanted) {
    const name = mapKey(key);
    const { expiry, value } = writes.get(name) ?? (reads ? writer.get(key) : undefined) ?? {};
    const owner = value && unlessInvalid(() => layout.ownerOf(key, value));
    const isOwn = owner !== undefined && equalBytes(layout.recordKey(owner), version.key);
    const right = layout.entryValue(index, version);
    if (owner && !isOwn && index.unique) errors.push(uniqueError(layout, { index, key, version }, owner));
    else if (!value || !equalBytes(value, right) || !isSameExpiry(expiry, version.expiry))
      writes.set(name, { key, value: right, expiry: version.expiry, isInsert });
  }
  return { writes: [...writes.values()], errors, hasMet: writes.size < wanted.length };
}
