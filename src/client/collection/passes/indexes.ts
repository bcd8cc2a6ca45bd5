/**
 * Builds, drops and checks indexes.
 *
 *     (none) → building → ready → dropping → (none)
 *                  └──── a bad record ────┘
 *
 * Each step is a transaction that reads the stored state and advances it. So any number of processes may take steps,
 * and any of them may die.
 *
 * Between two steps lies a round of pages (rounds.ts), which write or delete entries. A page is right by itself: it
 * does nothing unless the index is in its state. Each stored position of a build has a random mark, and a round counts
 * only if the mark that it began with is still there. Nothing leads back to "building" without deleting the position,
 * so every page has then done its work, and no drop has undone it. Of several processes, the first to finish counts.
 */
import { equalBytes, MIB, nextKey } from "../../../base/index.js";
import { mapKey } from "../../arguments.js";
import { UndecodableError } from "../../coding.js";
import { type ClientError, replaceRemedy } from "../../errors.js";
import type { WireRange } from "../../key_mode.js";
import { ONE_PC_KEYS_MAX } from "../../txn/commit/plan.js";
import type { KeyWrite } from "../../txn/compound_writes.js";
import { TxnTooLargeError } from "../../txn/errors.js";
import { isSameExpiry } from "../../txn/expiry.js";
import type { OperationOptions } from "../../types.js";
import {
  type Definition,
  encodeDefinition,
  type IndexShape,
  indexIn,
  indexProblem,
  type StoredIndex,
  withState,
} from "../definition.js";
import { InvalidRecordError, mismatch, partsText } from "../errors.js";
import { type LongIntegers, type RecordVersion, SECTION, unlessInvalid } from "../layout.js";
import type { CollectionStore } from "../store.js";
import type { PassOptions } from "../types.js";
import { type PlannedWrite, uniqueError } from "../write_plan.js";
import type { CollectionWriter } from "../writer.js";
import { PageRounds } from "./rounds.js";
import {
  PASS_START,
  type PageEntry,
  PageSize,
  type PassPosition,
  type PassStep,
  positionAfter,
  positionIn,
  positionWrite,
  reporter,
  runStep,
} from "./steps.js";

const PAGE = 1024;
/** A record may have any number of entries, and several pages are in memory at once. A page with more is halved. */
const PAGE_BYTES_MAX = 4 * MIB;
/** What the objects of an entry count as. So a page also has few enough keys for one phase. */
const ENTRY_BYTES = PAGE_BYTES_MAX / ONE_PC_KEYS_MAX;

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

interface PageTerms {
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
async function missingEntries(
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

/**
 * Completes the drop of an index, if one has begun. Nobody writes its entries, so one pass at one revision finds them
 * all. No answer depends on that, because a build looks for leftovers first.
 */
export async function finishDrop(store: CollectionStore, name: string, options: OperationOptions): Promise<void> {
  const all = store.layout.rangeOf([SECTION.index, name]);
  const rounds = new PageRounds(store, options, PAGE, true);
  let done: { readonly revision: number; readonly left: WireRange | undefined } | undefined;
  const step = async ({ writer }: PassStep): Promise<{ revision: number; left: WireRange } | undefined> => {
    const definition = await writer.load([]);
    const [index, { revision }] = [indexIn(definition, name), definition];
    if (index?.state !== "dropping") return undefined;
    const left = done?.revision === revision ? done.left : all;
    if (left === undefined) await setState(writer, definition, index);
    return left && { revision, left };
  };
  for (let next = await runStep(store, options, step); next; next = await runStep(store, options, step)) {
    const { left, revision } = next;
    const { after } = await rounds.next(left, async (writer, found) => {
      if (indexIn(await writer.load([]), name)?.state === "dropping")
        await writer.writeKeys(found.map(({ key }) => ({ key })));
    });
    done = { revision, left: after && { ...all, start: nextKey(after) } };
  }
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

/** Adds an index to the definition, and returns its state. */
async function beginBuild(
  { page, writer }: PassStep,
  definition: Definition,
  wanted: IndexShape,
): Promise<"building" | "dropping"> {
  // Keys that were copied here without a definition would pass for entries.
  const leftovers = await page(writer.layout.rangeOf([SECTION.index, wanted.name]), 1, true);
  const state = leftovers.length === 0 ? "building" : "dropping";
  await setState(writer, definition, wanted, state);
  return state;
}

/** What the next round of a build begins with. */
interface RoundStart {
  readonly position: PassPosition;
  readonly index: StoredIndex;
  /** Undefined if only the last step is left. */
  readonly left: WireRange | undefined;
}

/** Returns the stored position of an index's build, and the definition. */
async function buildIn(writer: CollectionWriter, name: string): Promise<[PassPosition, Definition]> {
  const key = writer.layout.buildKey(name);
  const definition = await writer.load([key]);
  return [positionIn(writer.layout, key, writer.get(key)?.value), definition];
}

/** Stores the position that the last round has `reached`, if that round counts. */
async function buildStep(
  { context }: CollectionStore,
  pass: PassStep,
  wanted: IndexShape,
  reached: PassPosition | undefined,
): Promise<StoredIndex["state"] | RoundStart> {
  const { rest, writer } = pass;
  const { layout } = writer;
  const key = layout.buildKey(wanted.name);
  const [stored, definition] = await buildIn(writer, wanted.name);
  checkUnchanged(layout.name, definition, wanted);
  const index = indexIn(definition, wanted.name);
  if (index === undefined) return beginBuild(pass, definition, wanted);
  if (index.state !== "building") return index.state;
  const from = reached && reached.mark === stored.mark ? reached : stored;
  // The index is in the definition by now, so records beyond the last one get their entries from their writers.
  const [left, position] = await rest(layout.records, from);
  if (left === undefined && from === stored) {
    await writer.writeKeys([{ key }]);
    await setState(writer, definition, index, "ready");
    return "ready";
  }
  if (from === stored && stored.mark !== undefined) return { index, left, position };
  const marked = { ...position, mark: context.parts.time.random() };
  await writer.writeKeys([positionWrite(layout, key, marked)]);
  return { index, left, position: marked };
}

/** Writes the entries of a page. If a record does not fit the index, it begins to drop that, and returns the error. */
async function fillPage(
  writer: CollectionWriter,
  index: StoredIndex,
  records: readonly PageEntry[],
  terms: PageTerms,
): Promise<{ readonly failure: ClientError | undefined; readonly hasMet: boolean }> {
  const { layout } = writer;
  const { errors, hasMet, writes } = await missingEntries(writer, index, records, terms);
  const tooLarge = (error: unknown): ClientError => {
    // The caller halves a page, but cannot halve a record. Inserts that fail may have written a part.
    const [only, other] = records;
    if (!(error instanceof TxnTooLargeError) || !terms.reads || only === undefined || other !== undefined) throw error;
    const message = `its entries in the index ${JSON.stringify(index.name)} are too large for a transaction`;
    const what = `the record ${partsText(layout.partsOf(only.key))}`;
    return new InvalidRecordError(layout.name, what, [{ field: undefined, message }]);
  };
  // Assertions: tooLarge throws all other errors.
  const failure = errors[0] ?? (await writer.writeKeys(writes).then(() => undefined, tooLarge));
  if (failure !== undefined) await setState(writer, await writer.load([]), index, "dropping");
  return { failure, hasMet };
}

/**
 * Resolves when the index is ready. If a record does not fit it, the index is removed, and the call throws.
 *
 * A page reads its entries only if its first attempt has failed, or the last round has found some. It then leaves alone
 * what the writers of hot records have written, so they cannot starve it.
 */
export async function buildIndex(store: CollectionStore, wanted: IndexShape, options: PassOptions): Promise<void> {
  store.host.transactions.checkWritable();
  const report = reporter(store, wanted.name, options);
  const rounds = new PageRounds(store, options, PAGE, false);
  const long = store.isRestorer ? "rounded" : "refused";
  let reached: PassPosition | undefined;
  let expectsEntries = false;
  for (;;) {
    const next = await runStep(store, options, (pass) => buildStep(store, pass, wanted, reached));
    if (next === "ready") return;
    if (next === "dropping") await finishDrop(store, wanted.name, options);
    if (typeof next === "string") continue;
    const { index, left, position } = next;
    if (position.records !== reached?.records) rounds.shorten();
    if (reached !== undefined) await report(position.records);
    reached = undefined;
    if (left === undefined) continue;
    const { after, count, results } = await rounds.next(left, async (writer, records, isRetry) => {
      const [{ mark }, definition] = await buildIn(writer, index.name);
      if (mark !== position.mark || indexIn(definition, index.name)?.state !== "building") return undefined;
      return fillPage(writer, index, records, { long, reads: isRetry || expectsEntries, isAlone: isRetry });
    });
    const failure = results.find((it) => it?.failure)?.failure;
    if (failure !== undefined) {
      await finishDrop(store, wanted.name, options);
      const outcome = `The index ${JSON.stringify(wanted.name)} was not created.`;
      replaceRemedy(failure, `${outcome} Open the collection without it, correct the records, and try again.`);
      throw failure;
    }
    expectsEntries = results.some((it) => it?.hasMet);
    reached = { ...position, after: after ?? position.last, records: position.records + count };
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
    if (index === undefined) await beginBuild(pass, definition, wanted);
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
