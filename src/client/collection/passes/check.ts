/** Compares an index with its records, and repairs it. */
import { mapKey } from "../../arguments.js";
import type { ClientError } from "../../errors.js";
import type { KeyWrite } from "../../txn/compound_writes.js";
import type { StoredIndex } from "../definition.js";
import { unlessInvalid } from "../layout.js";
import type { CollectionStore } from "../store.js";
import type { CollectionWriter } from "../writer.js";
import { missingEntries } from "./entries.js";
import { PAGE } from "./states.js";
import { PASS_START, type PageEntry, PageSize, type PassStep, positionAfter, runStep } from "./steps.js";

/** How an index differs from the records. */
export interface IndexFindings {
  entries: number;
  /** Entries that no record has. */
  stale: number;
  /** Entries that records lack. */
  missing: number;
  /** Records that can have no entry, which no repair helps. */
  unfit: number;
  firstError?: ClientError | undefined;
}

/** Returns the keys of the entries that do not belong to the record to which they point. */
async function staleEntries(
  writer: CollectionWriter,
  index: StoredIndex,
  entries: readonly PageEntry[],
): Promise<KeyWrite[]> {
  const { layout } = writer;
  const owners = entries.map(({ key, value }) =>
    layout.recordKey(unlessInvalid(() => layout.ownerOf(key, value)) ?? []),
  );
  await writer.load(owners);
  // A record may have many entries in one page, and its keys are computed once.
  const right = new Map<string, Set<string>>();
  const keysOf = (owner: Uint8Array): Set<string> => {
    const record = writer.get(owner);
    return new Set(record && unlessInvalid(() => layout.entryKeys(index, layout.stored(owner, record)).map(mapKey)));
  };
  return entries.flatMap(({ key }, i) => {
    const owner = owners[i] as Uint8Array;
    return right.getOrInsertComputed(mapKey(owner), () => keysOf(owner)).has(mapKey(key)) ? [] : { key };
  });
}

/**
 * Compares a ready index with the records, and with `repairs` corrects it. The invariant of writer.ts holds at every
 * timestamp, so each page may have its own snapshot.
 */
export async function checkIndex(store: CollectionStore, index: StoredIndex, repairs: boolean): Promise<IndexFindings> {
  const { layout } = store;
  const findings: IndexFindings = { entries: 0, stale: 0, missing: 0, unfit: 0 };
  // Stale entries go first, because one may hold the unique value of another record.
  for (const kind of ["stale", "missing"] as const) {
    const range = kind === "stale" ? layout.entriesOf(index.name) : layout.records;
    const pages = new PageSize(PAGE);
    for (let position = PASS_START; !position.isDone;) {
      const step = async ({ advance, writer }: PassStep) => {
        const [found, from] = await advance(range, position, pages.size);
        const { errors, writes } =
          kind === "stale"
            ? { writes: await staleEntries(writer, index, found), errors: [] }
            : await missingEntries(writer, index, found, { long: "rounded", reads: true, isAlone: true });
        const problem = store.unready(await writer.load([]), index);
        if (problem !== undefined) throw problem;
        if (repairs) await writer.writeKeys(writes);
        return { errors, found, from, writes };
      };
      const { errors, found, from, writes } = await pages.run(() => runStep(store, {}, step));
      if (kind === "stale") findings.entries += found.length;
      findings[kind] += writes.length;
      findings.unfit += errors.length;
      findings.firstError ??= errors[0];
      position = positionAfter(from, found);
    }
  }
  return findings;
}
