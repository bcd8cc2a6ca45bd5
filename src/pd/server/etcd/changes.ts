/**
 * Notifies waiters that the store has changed: watches, locks and elections see a revision when it is on
 * disk, not before.
 */

import { rethrowAssertion } from "../../../base/index.js";
import type { EtcdStore } from "../../storage/index.js";
import type { KvWriter } from "../kv_writer.js";

export class EtcdChanges {
  private readonly listeners = new Set<() => void>();
  private _revision: bigint;

  constructor(store: EtcdStore, kvWriter: KvWriter) {
    this._revision = store.revision;
    store.watch(() => {
      const { revision } = store;
      // The changes are handed to `kvWriter` in this turn, after the commit that calls this.
      void Promise.resolve()
        .then(() => kvWriter.settled())
        .then(
          () => this.advance(revision),
          // `kvWriter` has reported the failure; nobody may see what is not on disk.
          rethrowAssertion,
        );
    });
  }

  /** The newest revision that is on disk. */
  get revision(): bigint {
    return this._revision;
  }

  /** Calls `listener` after each change, until the returned function is called. */
  listen(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => {
      this.listeners.delete(listener);
    };
  }

  private advance(revision: bigint): void {
    if (revision <= this._revision) return;
    this._revision = revision;
    for (const listener of [...this.listeners]) listener();
  }
}
