/**
 * Keyspaces: named parts of one cluster in API V2, each with an id that prefixes its keys. PURE: a change
 * gives the next value or why it is refused, in PD's words. Source: pd pkg/keyspace/{keyspace,util}.go.
 */
import { compareBytes, err, ok, type Result } from "../../base/index.js";
import { encodeBytes, KEYSPACE_ID_MAX, keyspacePrefix } from "../../format/codec/index.js";

/** PERSISTED (keyspacepb.KeyspaceState): do not renumber. */
export const KEYSPACE_STATES = ["ENABLED", "DISABLED", "ARCHIVED", "TOMBSTONE"] as const;
export type KeyspaceState = (typeof KEYSPACE_STATES)[number];

export interface Keyspace {
  readonly id: number;
  readonly name: string;
  readonly state: KeyspaceState;
  /** Seconds since the Unix epoch. */
  readonly createdAt: number;
  readonly stateChangedAt: number;
  readonly config: Readonly<Record<string, string>>;
}

/** The keyspace that every cluster has. */
export const DEFAULT_KEYSPACE: Keyspace = {
  id: 0,
  name: "DEFAULT",
  state: "ENABLED",
  createdAt: 0,
  stateChangedAt: 0,
  config: {},
};

const NAME = /^[-A-Za-z0-9_]{1,20}$/;
const NEXT_STATES: Readonly<Record<KeyspaceState, readonly KeyspaceState[]>> = {
  ENABLED: ["ENABLED", "DISABLED"],
  DISABLED: ["DISABLED", "ENABLED", "ARCHIVED"],
  ARCHIVED: ["ARCHIVED", "TOMBSTONE"],
  TOMBSTONE: ["TOMBSTONE"],
};

/** Who decides how long old versions of a keyspace stay. */
const GC_TYPE = "gc_management_type";
const OWN_GC = "keyspace_level";

export const KEYSPACE_NOT_FOUND = "[PD:keyspace:ErrKeyspaceNotFound]keyspace does not exist";
export const KEYSPACE_EXISTS = "[PD:keyspace:ErrKeyspaceExists]keyspace already exists";

/** All keyspaces by id. Ids are never used again: a removed keyspace stays as a tombstone. */
export type Keyspaces = ReadonlyMap<number, Keyspace>;

export interface NewKeyspace {
  /** Absent: the next free one. */
  readonly id?: number;
  readonly name: string;
  readonly config: Readonly<Record<string, string>>;
}

/** The names, by id, of keyspaces that stores remember and PD has lost. Their data is still there. */
export type LostKeyspaces = ReadonlyMap<number, string>;

/** Returns the id that a lost keyspace of this name had, or else one that no keyspace has had. */
function freeId(keyspaces: Keyspaces, lost: LostKeyspaces, name: string): number {
  for (const [id, lostName] of lost) if (lostName === name && !keyspaces.has(id)) return id;
  let id = keyspaces.size;
  while (keyspaces.has(id) || lost.has(id)) id++;
  return id;
}

/** Returns whether a keyspace has safe points of its own, which only its own GC leader moves. */
export function hasOwnGc({ config }: Pick<Keyspace, "config">): boolean {
  return config[GC_TYPE] === OWN_GC;
}

/** Returns whether the data of a keyspace can ever be read again. */
export function isReadable({ state }: Keyspace): boolean {
  return state === "ENABLED" || state === "DISABLED";
}

/** Returns a new keyspace, enabled. */
export function createdKeyspace(
  keyspaces: Keyspaces,
  request: NewKeyspace,
  nowSeconds: number,
  lost: LostKeyspaces = new Map(),
): Result<Keyspace, string> {
  const { name, config, id = freeId(keyspaces, lost, name) } = request;
  if (!NAME.test(name)) return err(`illegal keyspace name ${name}, should contain only alphanumerical and underline`);
  if (keyspaces.has(id) || findKeyspace(keyspaces, name) !== undefined) return err(KEYSPACE_EXISTS);
  if (id < 0 || id > KEYSPACE_ID_MAX)
    return err(`illegal keyspace id ${id}, larger than spaceID Max ${KEYSPACE_ID_MAX}`);
  const times = { createdAt: nowSeconds, stateChangedAt: nowSeconds };
  return ok({ id, name, state: "ENABLED", config, ...times });
}

export function findKeyspace(keyspaces: Keyspaces, name: string): Keyspace | undefined {
  for (const keyspace of keyspaces.values()) if (keyspace.name === name) return keyspace;
  return undefined;
}

/** Returns the keyspace in another state. */
export function keyspaceInState(
  keyspace: Keyspace,
  state: KeyspaceState,
  nowSeconds: number,
): Result<Keyspace, string> {
  if (keyspace.id === DEFAULT_KEYSPACE.id) {
    const what = "cannot modify default keyspace's state";
    return err(`[PD:keyspace:ErrModifyDefaultKeyspace]${what}`);
  }
  if (keyspace.state === state) return ok(keyspace);
  if (!NEXT_STATES[keyspace.state].includes(state))
    return err(`cannot change keyspace state from ${keyspace.state} to ${state}`);
  return ok({ ...keyspace, state, stateChangedAt: nowSeconds });
}

/** Values by key; null: the key goes, or must be absent. */
export type ConfigPatch = Readonly<Record<string, string | null>>;

/** Why a change of a keyspace's config is refused. */
export interface ConfigRefusal {
  readonly isConflict: boolean;
  readonly message: string;
}

/** Returns the keyspace with a changed config, if `expected` holds. */
export function keyspaceWithConfig(
  keyspace: Keyspace,
  patch: ConfigPatch,
  expected: ConfigPatch,
): Result<Keyspace, ConfigRefusal> {
  const refuse = (message: string, isConflict = false) => err({ isConflict, message });
  if (!isReadable(keyspace)) return refuse(`cannot change config for keyspace with state ${keyspace.state}`);
  for (const [key, value] of Object.entries(expected)) {
    const actual = Object.hasOwn(keyspace.config, key) ? keyspace.config[key] : null;
    if (actual === value) continue;
    const text = `key=${key} expected=${value} actual=${actual}`;
    const what = `keyspace config precondition failed, ${text}`;
    return refuse(`[PD:keyspace:ErrKeyspaceConfigPreconditionFailed]${what}`, true);
  }
  const config = new Map(Object.entries(keyspace.config));
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) config.delete(key);
    else config.set(key, value);
  }
  const changed = { ...keyspace, config: Object.fromEntries(config) };
  if (hasOwnGc(changed) === hasOwnGc(keyspace)) return ok(changed);
  // The other safe points may lie behind those that clients have seen.
  return refuse(
    `[PD:keyspace:ErrUnsupportedOperationInKeyspace]it's a unsupported operation: ${GC_TYPE} cannot be changed`,
  );
}

/** Returns at most `limit` keyspaces (0: all) from an id on, in order of id. */
export function keyspacesFrom(keyspaces: Keyspaces, startId: number, limit: number): readonly Keyspace[] {
  const found = [...keyspaces.values()].filter(({ id }) => id >= startId).sort((a, b) => a.id - b.id);
  return limit > 0 ? found.slice(0, limit) : found;
}

/** A region key at which a keyspace begins, or the next one could. */
export interface KeyspaceBorder {
  readonly startKey: Uint8Array;
}

/**
 * Returns where the keys of keyspaces begin and end, in key order: raw and transactional keys of each.
 * None in a cluster with the default keyspace alone, whose keys may have no prefix.
 */
export function keyspaceBorders(keyspaces: Keyspaces): readonly KeyspaceBorder[] {
  const alive = [...keyspaces.values()].filter(({ state }) => state !== "TOMBSTONE");
  if (alive.every(({ id }) => id === DEFAULT_KEYSPACE.id)) return [];
  const ids = new Set(alive.flatMap(({ id }) => [id, Math.min(id + 1, KEYSPACE_ID_MAX)]));
  const keys = [...ids].flatMap((id) => (["raw", "txn"] as const).map((mode) => encodeBytes(keyspacePrefix(mode, id))));
  return keys.sort(compareBytes).map((startKey) => ({ startKey }));
}
