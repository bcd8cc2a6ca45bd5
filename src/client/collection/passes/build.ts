/**
 * Builds an index; states.ts has the steps.
 *
 * Each stored position of a build has a random mark, and a round counts only if the mark that it began with is still
 * there. Nothing leads back to "building" without deleting the position, so every page has then done its work, and no
 * drop has undone it. Of several processes, the first to finish counts.
 */
import { type ClientError, replaceRemedy } from "../../errors.js";
import type { WireRange } from "../../key_mode.js";
import { TxnTooLargeError } from "../../txn/errors.js";
import { type Definition, encodeDefinition, type IndexShape, indexIn, type StoredIndex } from "../definition.js";
import { InvalidRecordError, partsText } from "../errors.js";
import { SECTION } from "../layout.js";
import type { CollectionStore } from "../store.js";
import type { PassOptions } from "../types.js";
import type { CollectionWriter } from "../writer.js";
import { finishDrop } from "./drop.js";
import { missingEntries, type PageTerms } from "./entries.js";
import { PageRounds } from "./rounds.js";
import { checkUnchanged, PAGE, setState } from "./states.js";
import {
  type PageEntry,
  type PassPosition,
  type PassStep,
  positionIn,
  positionWrite,
  reporter,
  runStep,
} from "./steps.js";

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
