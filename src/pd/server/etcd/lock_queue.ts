/**
 * The queue of etcd's locks and elections: clients get a name in the order in which they asked. Each
 * asks with a key of its own below the name, which ends with its lease; the oldest key holds the name.
 * Clients that use etcd's library make the same keys themselves, and share the queue.
 * Source: etcd client/v3/concurrency/mutex.go, election.go.
 */
import { compareBytes, concatBytes, EMPTY_BYTES, prefixNext, toHex, utf8 } from "../../../base/index.js";
import type { EtcdEntry, EtcdStore } from "../../storage/index.js";
import type { KvWriter } from "../kv_writer.js";
import type { EtcdChanges } from "./changes.js";
import type { Lessor } from "./lessor.js";
import { REFUSAL } from "./refusals.js";

/** A client without a lease of its own holds a name this long. */
const LEASE_SECONDS = 60n;

export interface LockQueueDeps {
  readonly store: EtcdStore;
  readonly kvWriter: KvWriter;
  readonly changes: EtcdChanges;
  readonly lessor: Lessor;
}

/** A key and the calls that wait for it to hold the name: a client may ask again before its first call ends. */
interface Claim {
  calls: number;
  /** A client was told that the key holds the name; only that client or the lease may end it. */
  isTaken: boolean;
}

export class LockQueue {
  private readonly claims = new Map<string, Claim>();

  constructor(private readonly deps: LockQueueDeps) {}

  /** Returns the key that holds a name; undefined: nobody does. */
  holder(name: Uint8Array): EtcdEntry | undefined {
    return oldestOf(this.waiting(name));
  }

  /**
   * Waits until `lease` holds the name; resolves with its key when that is on disk. Rejects when the
   * lease ends; when `signal` aborts, the place is given up. `value` undefined: any will do.
   */
  async take(name: Uint8Array, lease: bigint, value: Uint8Array | undefined, signal: AbortSignal): Promise<EtcdEntry> {
    const { lessor, store } = this.deps;
    const id = lease === 0n ? lessor.grant(0n, LEASE_SECONDS).id : lease;
    if (!lessor.has(id)) throw REFUSAL.leaseNotFound();
    // As Go prints it: a negative id with its sign.
    const key = concatBytes(folderOf(name), utf8(id.toString(16)));
    const own = store.range(key, EMPTY_BYTES)[0];
    const text = toHex(key);
    const isTaken = own !== undefined && this.holder(name) === own;
    const claim = this.claims.get(text) ?? { calls: 0, isTaken };
    if (own === undefined || (value !== undefined && compareBytes(own.value, value) !== 0)) {
      this.set(key, value ?? EMPTY_BYTES, id);
    }
    this.claims.set(text, claim);
    claim.calls++;
    try {
      const entry = await this.untilOldest(name, key, signal);
      claim.isTaken = true;
      return entry;
    } finally {
      claim.calls--;
      if (claim.calls === 0) {
        this.claims.delete(text);
        if (signal.aborted && !claim.isTaken) this.remove(key);
      }
    }
  }

  /** Changes the value of a key that still is the one of `revision`; false: it is not. */
  change(key: Uint8Array, revision: bigint, value: Uint8Array): boolean {
    const entry = this.deps.store.range(key, EMPTY_BYTES)[0];
    if (entry?.createRevision !== revision) return false;
    this.set(key, value, entry.lease);
    return true;
  }

  /** Gives a key up; with a revision, only if it still is that one. */
  remove(key: Uint8Array, revision?: bigint): void {
    const { kvWriter, store } = this.deps;
    const entry = store.range(key, EMPTY_BYTES)[0];
    if (revision !== undefined && entry?.createRevision !== revision) return;
    store.deleteRange(key, EMPTY_BYTES);
    void kvWriter.save(store.commit());
  }

  /**
   * Calls `send` with each holder of a name and each value that it sets, one after the other, until
   * `signal` aborts. If what happened meanwhile is compacted, it goes on with the present.
   */
  async observe(name: Uint8Array, send: (entry: EtcdEntry) => Promise<void>, signal: AbortSignal): Promise<void> {
    const { changes, kvWriter, store } = this.deps;
    let lastSent: EtcdEntry | undefined;
    while (!signal.aborted) {
      const entry = this.holder(name);
      let seen = store.revision;
      await kvWriter.settled();
      if (entry === undefined) {
        await this.until(() => changes.revision > seen, signal);
        continue;
      }
      const isKnown = lastSent !== undefined && compareBytes(lastSent.key, entry.key) === 0;
      if (!isKnown || entry.modRevision !== lastSent?.modRevision) await send(entry);
      lastSent = entry;
      for (let isHeld = true; isHeld && !signal.aborted;) {
        await this.until(() => changes.revision > seen, signal);
        if (!store.history.isKnownSince(seen + 1n)) break;
        for (const { events, revision } of store.history.since(seen + 1n)) {
          if (revision > changes.revision || !isHeld) break;
          seen = revision;
          const event = events.find(({ key }) => compareBytes(key, entry.key) === 0);
          if (event === undefined) continue;
          if (event.entry !== undefined) await send(event.entry);
          isHeld = event.entry !== undefined;
          lastSent = event.entry;
        }
      }
    }
  }

  /** Waits until a key is the oldest of its name. */
  private async untilOldest(name: Uint8Array, key: Uint8Array, signal: AbortSignal): Promise<EtcdEntry> {
    const { kvWriter, store } = this.deps;
    const created = store.range(key, EMPTY_BYTES)[0]?.createRevision;
    for (;;) {
      const own = store.range(key, EMPTY_BYTES)[0];
      if (own === undefined || own.createRevision !== created) throw REFUSAL.sessionExpired();
      const isOlder = (entry: EtcdEntry): boolean => entry.createRevision < own.createRevision;
      const before = this.waiting(name).find(isOlder);
      if (before === undefined) await kvWriter.settled();
      if (signal.aborted) throw REFUSAL.cancelled();
      if (before === undefined) return own;
      const isOver = (): boolean =>
        store.range(before.key, EMPTY_BYTES)[0]?.createRevision !== before.createRevision ||
        store.range(key, EMPTY_BYTES)[0]?.createRevision !== created;
      await this.until(isOver, signal);
    }
  }

  /** Resolves when `isSo`, which is asked after each change, or when `signal` aborts. */
  private until(isSo: () => boolean, signal: AbortSignal): Promise<void> {
    if (signal.aborted || isSo()) return Promise.resolve();
    return new Promise((resolve) => {
      const done = (): void => {
        stopListening();
        signal.removeEventListener("abort", done);
        resolve();
      };
      const stopListening = this.deps.changes.listen(() => {
        if (isSo()) done();
      });
      signal.addEventListener("abort", done);
    });
  }

  private set(key: Uint8Array, value: Uint8Array, lease: bigint): void {
    const { kvWriter, store } = this.deps;
    if (!store.hasRoom(1, key.length + value.length)) throw REFUSAL.noSpace();
    store.put(key, new Uint8Array(value), lease);
    void kvWriter.save(store.commit());
  }

  /** Returns the keys below a name. */
  private waiting(name: Uint8Array): readonly EtcdEntry[] {
    const folder = folderOf(name);
    return this.deps.store.range(folder, prefixNext(folder));
  }
}

const folderOf = (name: Uint8Array): Uint8Array => concatBytes(name, utf8("/"));

function oldestOf(entries: readonly EtcdEntry[]): EtcdEntry | undefined {
  let oldest = entries[0];
  for (const entry of entries) {
    if (oldest !== undefined && entry.createRevision < oldest.createRevision) oldest = entry;
  }
  return oldest;
}
