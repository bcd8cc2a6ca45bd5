/**
 * Builds, drops and checks indexes.
 *
 *     (none) → building → ready → dropping → (none)
 *                  └──── a bad record ────┘
 *
 * Each step is a transaction that reads the stored state and advances it. No step relies on an earlier one of its
 * process, so any number of processes may take steps, and any of them may die.
 */
import { equalBytes } from "../../base/index.js";
import { mapKey } from "../arguments.js";
import { UndecodableError } from "../coding.js";
import { type ClientError, replaceRemedy } from "../errors.js";
import type { KeyWrite } from "../txn/compound_writes.js";
import { TxnTooLargeError } from "../txn/errors.js";
import { isSameExpiry } from "../txn/expiry.js";
import type { OperationOptions } from "../types.js";
import {
  type Definition,
  encodeDefinition,
  type IndexShape,
  indexIn,
  indexProblem,
  type StoredIndex,
  withState,
} from "./definition.js";
import { InvalidRecordError, mismatch, partsText } from "./errors.js";
import { type LongIntegers, SECTION, unlessInvalid } from "./layout.js";
import {
  PASS_START,
  type PageEntry,
  PageSize,
  type PassStep,
  positionAfter,
  positionIn,
  positionWrite,
  reporter,
  runStep,
} from "./passes.js";
import type { CollectionStore } from "./store.js";
import type { PassOptions } from "./types.js";
import { uniqueError } from "./write_plan.js";
import type { CollectionWriter } from "./writer.js";

const PAGE = 1024;

function setState(
  writer: CollectionWriter,
  old: Definition,
  index: IndexShape,
  state?: StoredIndex["state"],
): Promise<void> {
  return writer.writeKeys([
    { key: writer.layout.definitionKey, value: encodeDefinition(withState(old, index, state)) },
  ]);
}

/** Throws CollectionMismatch if a declared index is stored with other fields. */
export function checkUnchanged(collection: string, definition: Definition, wanted: IndexShape): void {
  const stored = indexIn(definition, wanted.name);
  const problem = stored && stored.state !== "dropping" ? indexProblem(stored, wanted) : undefined;
  if (problem === undefined) return;
  const drop = `call dropIndex(${JSON.stringify(wanted.name)})`;
  throw mismatch(
    collection,
    problem,
    `Declare the new index under another name. When no process declares the old one, ${drop}.`,
  );
}

/** Returns the entries that these records lack, and an error for each record that can have none. */
async function missingEntries(
  writer: CollectionWriter,
  index: StoredIndex,
  records: readonly PageEntry[],
  long: LongIntegers,
): Promise<{ readonly writes: KeyWrite[]; readonly errors: ClientError[] }> {
  const { layout } = writer;
  const errors: ClientError[] = [];
  const wanted = records.flatMap((record) => {
    try {
      const version = layout.stored(record.key, record);
      return layout.entryKeys(index, version, long).map((key) => ({ key, version }));
    } catch (error) {
      if (!(error instanceof InvalidRecordError || error instanceof UndecodableError)) throw error;
      errors.push(error);
      return [];
    }
  });
  await writer.load(wanted.map(({ key }) => key));
  const writes = new Map<string, KeyWrite>();
  for (const { key, version } of wanted) {
    const { expiry, value } = writes.get(mapKey(key)) ?? writer.get(key) ?? {};
    const owner = value && unlessInvalid(() => layout.ownerOf(key, value));
    const isOwn = owner !== undefined && equalBytes(layout.recordKey(owner), version.key);
    const right = layout.entryValue(index, version);
    if (owner && !isOwn && index.unique) errors.push(uniqueError(layout, { index, key, version }, owner));
    else if (!value || !equalBytes(value, right) || !isSameExpiry(expiry, version.expiry))
      writes.set(mapKey(key), { key, value: right, expiry: version.expiry });
  }
  return { writes: [...writes.values()], errors };
}

/** Completes the drop of an index, if one has begun. */
export async function finishDrop(store: CollectionStore, name: string, options: OperationOptions): Promise<void> {
  const pages = new PageSize(PAGE);
  const step = async ({ page, writer }: PassStep): Promise<boolean> => {
    const definition = await writer.load([]);
    const index = indexIn(definition, name);
    if (index?.state !== "dropping") return false;
    const found = await page(writer.layout.rangeOf([SECTION.index, name]), undefined, pages.size);
    if (found.length === 0) await setState(writer, definition, index);
    else await writer.writeKeys(found.map(({ key }) => ({ key })));
    return found.length > 0;
  };
  while (await pages.run(() => runStep(store, options, step)));
}

/** Returns whether the index existed. */
export async function dropIndex(store: CollectionStore, name: string, options: OperationOptions): Promise<boolean> {
  store.host.transactions.checkWritable();
  const existed = await runStep(store, options, async ({ writer }) => {
    const definition = await writer.load([]);
    const index = indexIn(definition, name);
    if (index !== undefined && index.state !== "dropping") await setState(writer, definition, index, "dropping");
    return index !== undefined;
  });
  await finishDrop(store, name, options);
  return existed;
}

/** What a step of a build has come to. A number counts the records that are done. */
type BuildOutcome = StoredIndex["state"] | number | ClientError;

async function buildStep(
  store: CollectionStore,
  { advance, page, writer }: PassStep,
  wanted: IndexShape,
  size = PAGE,
): Promise<BuildOutcome> {
  const { layout } = writer;
  const key = layout.buildKey(wanted.name);
  const definition = await writer.load([key]);
  checkUnchanged(layout.name, definition, wanted);
  const index = indexIn(definition, wanted.name);
  if (index === undefined) {
    // Keys that were copied here without a definition would pass for entries.
    const leftovers = await page(layout.rangeOf([SECTION.index, wanted.name]), undefined, 1);
    const state = leftovers.length === 0 ? "building" : "dropping";
    await setState(writer, definition, wanted, state);
    return state;
  }
  if (index.state !== "building") return index.state;
  const position = positionIn(layout, key, writer.get(key)?.value);
  // The index is in the definition by now, so records beyond the last one get their entries from their writers.
  const [records, from] = await advance(layout.records, position, size);
  const { errors, writes } = await missingEntries(writer, index, records, store.isRestorer ? "rounded" : "refused");
  const next = positionAfter(from, records);
  const write = () => writer.writeKeys([...writes, next.isDone ? { key } : positionWrite(layout, key, next)]);
  const failure =
    errors[0] ??
    (await write().catch((error: unknown) => {
      // The caller halves a page, but cannot halve a record.
      const [only, other] = records;
      if (!(error instanceof TxnTooLargeError) || only === undefined || other !== undefined) throw error;
      const message = `its entries in the index ${JSON.stringify(index.name)} are too large for a transaction`;
      const what = `the record ${partsText(layout.partsOf(only.key))}`;
      return new InvalidRecordError(layout.name, what, [{ field: undefined, message }]);
    }));
  if (failure !== undefined) {
    await setState(writer, definition, index, "dropping");
    return failure;
  }
  if (!next.isDone) return next.records;
  await setState(writer, definition, index, "ready");
  return "ready";
}

/** Resolves when the index is ready. If a record does not fit it, the index is removed, and the call throws. */
export async function buildIndex(store: CollectionStore, wanted: IndexShape, options: PassOptions): Promise<void> {
  store.host.transactions.checkWritable();
  const report = reporter(store, wanted.name, options);
  const pages = new PageSize(PAGE);
  for (;;) {
    const outcome = await pages.run(() =>
      runStep(store, options, (pass) => buildStep(store, pass, wanted, pages.size)),
    );
    if (outcome === "ready") return;
    if (typeof outcome === "number") await report(outcome);
    else if (outcome === "dropping") await finishDrop(store, wanted.name, options);
    else if (outcome !== "building") {
      await finishDrop(store, wanted.name, options);
      const failure = `The index ${JSON.stringify(wanted.name)} was not created.`;
      replaceRemedy(outcome, `${failure} Open the collection without it, correct the records, and try again.`);
      throw outcome;
    }
  }
}

/** Returns a unique index in the state in which no write passes it; see CollectionStore.isRebuilding(). */
export const rebuilding = (index: IndexShape): StoredIndex => ({ ...index, state: "building", rebuild: true });

/** Begins to bring a unique index back, unless it is ready. buildIndex() completes it. */
export async function beginRebuild(store: CollectionStore, wanted: IndexShape): Promise<void> {
  const step = async (pass: PassStep): Promise<boolean> => {
    const { writer } = pass;
    const definition = await writer.load([]);
    const index = indexIn(definition, wanted.name);
    if (index === undefined) await buildStep(store, pass, wanted);
    else if (index.state === "building" && index.unique && !index.rebuild) {
      const indexes = definition.indexes.map((it) => (it === index ? rebuilding(it) : it));
      const value = encodeDefinition({ ...definition, revision: definition.revision + 1, indexes });
      await writer.writeKeys([{ key: writer.layout.definitionKey, value }]);
    }
    return index !== undefined && index.state !== "dropping";
  };
  while (!(await runStep(store, {}, step))) await finishDrop(store, wanted.name, {});
}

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
            : await missingEntries(writer, index, found, "rounded");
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
