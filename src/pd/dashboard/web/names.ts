/**
 * What the dashboard calls stores, keys and the program. Most answers name a store by its id only; the overview has
 * the names.
 */
import type { KeyNames, OverviewJson, StoreJson } from "./types.js";

let known: ReadonlyMap<number, StoreJson> = new Map();
let program = "rutile";

export function learnNames({ command, stores }: OverviewJson): void {
  known = new Map(stores.map((store) => [store.id, store]));
  program = command;
}

/** Returns a command as the reader can paste it into a terminal. */
export function runnable(command: string): string {
  return command.replace(/^rutile(?= )/, program);
}

/** Returns whether a store is lost, and has not left the cluster. A notice above every view names such a store. */
export function isMissed(id: number): boolean {
  const store = known.get(id);
  return store?.isLost === true && store.state !== "Tombstone";
}

/** "store-2 (id 4)" for a store that `rutile up` has named, else "Store 4". `rutile ctl` takes the id. */
export function storeName(id: number): string {
  const name = known.get(id)?.name;
  return name === undefined ? `Store ${id}` : `${name} (id ${id})`;
}

/** "store 4", and in the summaries of operators "store 1 to 4" and "store [1] to [4]". */
const STORE_IDS = /\bstore ((?:\d+|\[[\d, ]+\])(?: to (?:\d+|\[[\d, ]+\]))?)/g;

/** Returns a text of PD, which knows stores by id, with their names. */
export function withStoreNames(text: string): string {
  if (![...known.values()].some(({ name }) => name !== undefined)) return text;
  return text.replace(STORE_IDS, (_, ids: string) => ids.replace(/\d+/g, (id) => storeName(Number(id))));
}

/** Far more than a view shows at once; beyond it the names that were sent longest ago are forgotten. */
const KEY_NAMES_MAX = 10_000;
const namesOfKeys = new Map<string, string>();

export function learnKeyNames({ keyNames = {} }: KeyNames): void {
  for (const [hex, name] of Object.entries(keyNames)) {
    namesOfKeys.delete(hex);
    namesOfKeys.set(hex, name);
  }
  for (const hex of namesOfKeys.keys()) {
    if (namesOfKeys.size <= KEY_NAMES_MAX) break;
    namesOfKeys.delete(hex);
  }
}

/** Returns what the server calls a key; undefined if it reads as its bytes do. */
export function keyName(hex: string): string | undefined {
  return namesOfKeys.get(hex);
}
