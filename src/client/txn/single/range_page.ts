/**
 * Deletes one page of a plain deleteRange. A range may take a collection away as a whole, but not a part of it. A
 * limit could end anywhere, so a call with one takes no collection.
 *
 * The definition is the collection's first key, and no write of a record commits without it. So the keys that follow
 * are deleted only in the transaction that deletes the definition, or in one that finds none. Otherwise they belong to
 * a collection that has been created since.
 */
import { compareBytes } from "../../../base/index.js";
import { arrayPrefixRange } from "../../../format/codec/index.js";
import { userPart } from "../../coding.js";
import type { KeyMode, WireRange } from "../../key_mode.js";
import { definitionFields, holdsName, nameOfDefinition, sectionOf } from "../../records/collection_keys.js";
import type { OpenTransaction } from "../open_transaction.js";
import { readMany } from "../own_reads.js";
import { reservedError } from "../plain_writes.js";
import type { Outcome, SingleWrite } from "./writer.js";
import { BatchWrite } from "./writes.js";

/** A name whose definition must be read. If it has one, its keys are either spared or refused. */
interface Suspect {
  readonly name: string;
  readonly definitionKey: Uint8Array;
  readonly isCovered: boolean;
}

class CheckedDeletes implements SingleWrite<void> {
  readonly bytes = 0;
  readonly #suspects: readonly Suspect[];
  readonly #mode: KeyMode;

  constructor(
    readonly keys: readonly Uint8Array[],
    suspects: readonly Suspect[],
    mode: KeyMode,
  ) {
    this.#suspects = suspects;
    this.#mode = mode;
  }

  async tryDirect(): Promise<undefined> {}

  async runIn(txn: OpenTransaction): Promise<Outcome<void>> {
    const values = await readMany(
      txn.readView({}),
      this.#suspects.map(({ definitionKey }) => definitionKey),
    );
    const spared = new Set<string | undefined>();
    for (const [i, { isCovered, name }] of this.#suspects.entries()) {
      if (!isCovered && holdsName(values[i])) throw reservedError("a part of the range", name);
      if (definitionFields(values[i]) !== undefined) spared.add(name);
    }
    const keys = this.keys.filter((key) => !spared.has(sectionOf(userPart(key, this.#mode))?.name));
    return new BatchWrite([], keys).runIn(txn);
  }
}

/** Returns the write that deletes some keys of `range`, and the names whose definitions may be among them. */
export function pageDeletion(
  mode: KeyMode,
  range: WireRange,
  limit: number,
  keys: readonly Uint8Array[],
): { readonly write: SingleWrite<void>; readonly names: ReadonlySet<string> } {
  const [names, owners] = [new Set<string>(), new Set<string>()];
  for (const wire of keys) {
    const key = userPart(wire, mode);
    const [name, owner] = [nameOfDefinition(key), sectionOf(key)?.name];
    if (name !== undefined) names.add(name);
    if (owner !== undefined) owners.add(owner);
  }
  const suspects = [...names.union(owners)].flatMap((name) => {
    const prefix = arrayPrefixRange([name]);
    const { end, start } = mode.range(prefix.start, prefix.end);
    const isCovered =
      limit === Infinity &&
      compareBytes(range.start, start) <= 0 &&
      (range.end.length === 0 || compareBytes(end, range.end) <= 0);
    const isSuspect = isCovered ? !names.has(name) : mode.hidesInternalKeys === true;
    return isSuspect ? { name, definitionKey: start, isCovered } : [];
  });
  return { write: suspects.length > 0 ? new CheckedDeletes(keys, suspects, mode) : new BatchWrite([], keys), names };
}
