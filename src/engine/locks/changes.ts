/**
 * The locks that one write adds and removes. A snapshot that is taken while it runs has the keys of both states
 * (keys.ts). The bundled engine finds out that such a key is absent only by stepping over all deleted locks behind it.
 */
import { bufferOn } from "./values.js";

export class LockChanges {
  /** Keys with their CF prefix byte, as `latin1` gives them. */
  readonly absentBefore = new Set<string>();
  readonly absentAfter = new Set<string>();
  private readonly source: Buffer;

  constructor(batch: Uint8Array) {
    this.source = bufferOn(batch);
  }

  /** Call these two for the records of the batch, in order. */
  onPut(at: number, end: number, isNew: boolean): void {
    const name = this.source.toString("latin1", at, end);
    if (isNew) this.absentBefore.add(name);
    this.absentAfter.delete(name);
  }

  onDelete(at: number, end: number): void {
    this.absentAfter.add(this.source.toString("latin1", at, end));
  }
}
