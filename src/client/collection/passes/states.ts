/**
 * The states of an index, which build.ts and drop.ts advance.
 *
 *     (none) → building → ready → dropping → (none)
 *                  └──── a bad record ────┘
 *
 * Each step is a transaction that reads the stored state and advances it. So any number of processes may take steps,
 * and any of them may die. Between two steps lies a round of pages (rounds.ts), which write or delete entries. A page
 * is right by itself: it does nothing unless the index is in its state.
 */
import {
  type Definition,
  encodeDefinition,
  type IndexShape,
  indexIn,
  indexProblem,
  type StoredIndex,
  withState,
} from "../definition.js";
import { mismatch } from "../errors.js";
import type { CollectionWriter } from "../writer.js";

/** The records or entries of a page, at most. */
export const PAGE = 1024;

export function setState(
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
