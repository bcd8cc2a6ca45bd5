/**
 * Keeps the keyspaces: applies the rules of ../keyspace to requests and saves the result. Every answer
 * waits until what is in it is on disk.
 */
import { assert, type Clock, err, ok, type Result } from "../../base/index.js";
import { KEYSPACE_MARKS_MAX, type KeyspaceMark } from "../../format/region/index.js";
import {
  type ConfigPatch,
  type ConfigRefusal,
  createdKeyspace,
  DEFAULT_KEYSPACE,
  findKeyspace,
  hasOwnGc,
  KEYSPACE_NOT_FOUND,
  type Keyspace,
  type KeyspaceBorder,
  type KeyspaceState,
  keyspaceBorders,
  keyspaceInState,
  keyspacesFrom,
  keyspaceWithConfig,
  type NewKeyspace,
} from "../keyspace/index.js";
import { type Kv, keyspaceChange, loadKeyspaces } from "../storage/index.js";
import type { KvWriter } from "./kv_writer.js";

export interface KeyspaceDeps {
  readonly kv: Kv;
  readonly kvWriter: KvWriter;
  readonly clock: Clock;
}

export class KeyspaceManager {
  private readonly keyspaces = new Map<number, Keyspace>([[DEFAULT_KEYSPACE.id, DEFAULT_KEYSPACE]]);
  private knownBorders: readonly KeyspaceBorder[] | undefined;
  private knownMarks: readonly KeyspaceMark[] | undefined;
  private readonly lost = new Map<number, string>();
  private readonly watchers = new Set<(keyspace: Keyspace) => void>();
  private beginGc: ((id: number) => void) | undefined;

  /** Loads what the directory holds. Err KV:Engine:Codec thrown for damaged records. */
  constructor(
    private readonly clusterId: bigint,
    private readonly deps: KeyspaceDeps,
  ) {
    for (const keyspace of loadKeyspaces(deps.kv, clusterId)) this.keyspaces.set(keyspace.id, keyspace);
  }

  /** Whether there is a keyspace with this id. */
  has(id: number): boolean {
    return this.keyspaces.has(id);
  }

  /** Returns the keyspaces that have safe points of their own. They may not be on disk yet. */
  withOwnGc(): readonly Keyspace[] {
    return [...this.keyspaces.values()].filter(hasOwnGc);
  }

  /**
   * Sets what is called when a keyspace with safe points of its own is made. What the listener saves is on
   * disk before the keyspace.
   */
  onOwnGc(listener: (id: number) => void): void {
    this.beginGc = listener;
  }

  /** Where keyspaces begin and end, in key order. */
  get borders(): readonly KeyspaceBorder[] {
    this.knownBorders ??= keyspaceBorders(this.keyspaces);
    return this.knownBorders;
  }

  /** What stores remember of the keyspaces, which may not be on disk yet; a new array after a change. */
  get marks(): readonly KeyspaceMark[] {
    this.knownMarks ??= keyspacesFrom(this.keyspaces, 0, 0)
      .slice(-KEYSPACE_MARKS_MAX)
      .map(({ id, name }) => ({ id, name }));
    return this.knownMarks;
  }

  /** Keeps the ids of keyspaces that only stores remember for new keyspaces of the same names. */
  reserve(marks: readonly KeyspaceMark[]): void {
    for (const { id, name } of marks) if (!this.keyspaces.has(id)) this.lost.set(id, name);
  }

  /** Returns the keyspace with an id or a name. */
  async find(wanted: number | string): Promise<Result<Keyspace, string>> {
    const found = this.lookup(wanted);
    await this.deps.kvWriter.settled();
    return found === undefined ? err(KEYSPACE_NOT_FOUND) : ok(found);
  }

  /** Returns at most `limit` keyspaces (0: all) from an id on, in order of id. */
  async list(startId = 0, limit = 0): Promise<readonly Keyspace[]> {
    const found = keyspacesFrom(this.keyspaces, startId, limit);
    await this.deps.kvWriter.settled();
    return found;
  }

  async create(request: NewKeyspace): Promise<Result<Keyspace, string>> {
    const created = createdKeyspace(this.keyspaces, request, this.nowSeconds, this.lost);
    if (created.ok && hasOwnGc(created.value)) this.beginGc?.(created.value.id);
    return this.adopt(created);
  }

  async setState(wanted: number | string, state: KeyspaceState): Promise<Result<Keyspace, string>> {
    const found = this.lookup(wanted);
    if (found === undefined) return err(KEYSPACE_NOT_FOUND);
    return this.adopt(keyspaceInState(found, state, this.nowSeconds));
  }

  async setConfig(name: string, patch: ConfigPatch, expected: ConfigPatch): Promise<Result<Keyspace, ConfigRefusal>> {
    const found = this.lookup(name);
    if (found === undefined) return err({ isConflict: false, message: KEYSPACE_NOT_FOUND });
    return this.adopt(keyspaceWithConfig(found, patch, expected));
  }

  /** Calls `watcher` with each keyspace that changes, when it is on disk; returns how to stop. */
  watch(watcher: (keyspace: Keyspace) => void): () => void {
    this.watchers.add(watcher);
    return () => {
      this.watchers.delete(watcher);
    };
  }

  private get nowSeconds(): number {
    return Math.floor(this.deps.clock.nowMs() / 1000);
  }

  private lookup(wanted: number | string): Keyspace | undefined {
    if (typeof wanted === "number") return this.keyspaces.get(wanted);
    return findKeyspace(this.keyspaces, wanted);
  }

  /** Takes a changed keyspace over and saves it. */
  private async adopt<E>(changed: Result<Keyspace, E>): Promise<Result<Keyspace, E>> {
    if (!changed.ok) return changed;
    const { value: keyspace } = changed;
    const { name } = this.keyspaces.get(keyspace.id) ?? keyspace;
    assert(name === keyspace.name, "the id of a keyspace, and with it its data, keeps its name");
    this.keyspaces.set(keyspace.id, keyspace);
    this.knownBorders = undefined;
    this.knownMarks = undefined;
    await this.deps.kvWriter.save([keyspaceChange(this.clusterId, keyspace)]);
    for (const watcher of [...this.watchers]) watcher(keyspace);
    return changed;
  }
}
