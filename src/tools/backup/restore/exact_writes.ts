/**
 * The writes of a whole restore into an empty cluster. No program writes meanwhile, so collections are copied like all
 * other keys, with the indexes that they had, right or wrong.
 */
import type { Transaction } from "../../../client/index.js";
import {
  adoptWrite,
  BulkWrites,
  BYTES,
  type CollectionHost,
  decodeDefinition,
  nameOfDefinition,
  sectionOf,
  unlessInvalid,
} from "../../../client/internal.js";
import { type KeyChange, secondsOfTs, tsOfSeconds } from "../../import_export/index.js";

export class ExactWrites extends BulkWrites {
  /** By name. They are written last, so that an interrupted restore leaves no incomplete index that counts as ready. */
  private readonly held = new Map<string, KeyChange>();

  override get isIdle(): boolean {
    return this.held.size === 0;
  }

  override note(): boolean {
    return false;
  }

  override async write(_: CollectionHost, txn: Transaction, changes: readonly KeyChange[]): Promise<void> {
    for (const { expiresTs, key, value } of changes) {
      const name = nameOfDefinition(key);
      if (name !== undefined && value !== undefined && unlessInvalid(() => decodeDefinition(name, value))) {
        // Copies, because a view would keep a whole block of the backup.
        this.held.set(name, { key: new Uint8Array(key), value: new Uint8Array(value), expiresTs });
        continue;
      }
      if (name !== undefined) this.held.delete(name);
      // A base has whole seconds, and a record from the log must expire together with its entry from the base.
      adoptWrite(txn, key, value, expiresTs && sectionOf(key) ? tsOfSeconds(secondsOfTs(expiresTs)) : expiresTs);
    }
  }

  override async finish({ transactions }: CollectionHost): Promise<never[]> {
    for (const { expiresTs, key, value } of this.held.values())
      await transactions.run(BYTES, async (txn) => adoptWrite(txn, key, value, expiresTs), {});
    return [];
  }
}
