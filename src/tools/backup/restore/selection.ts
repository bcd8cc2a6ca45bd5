/** The keys to which a restore or an undo is confined. */
import { isLockKey } from "../../../client/internal.js";
import type { RangeSet } from "../../import_export/index.js";
import type { Part } from "../snapshot/manifest.js";
import { keepsKeys } from "../snapshot/pd_state.js";
import type { RestorePoint } from "./point.js";

export interface KeySelection {
  readonly keys: RangeSet;
  /** Only API V2 has them. */
  readonly keyspace: string;
}

/** A range goes into a cluster that serves, where an old lease would give a lock a second holder. */
export function isSelected(selection: KeySelection | undefined, key: Uint8Array): boolean {
  if (selection === undefined) return true;
  return selection.keys.has(key) && !isLockKey(key);
}

/** A keyspace that was archived at the restore point takes no keys. */
export function selectsPart({ manifest }: RestorePoint, selection: KeySelection | undefined, part: Part): boolean {
  const { keyspace, kind } = part;
  const takesKeys = keyspace === "" || manifest.pd.keyspaces.some((it) => it.name === keyspace && keepsKeys(it));
  if (selection === undefined || !takesKeys) return takesKeys;
  return (kind === "raw" || kind === "txn") && (keyspace === "" || keyspace === selection.keyspace);
}
