/**
 * Storage of received snapshots until they are applied: the interface, and its implementation in
 * memory for --memory and the simulator. Files on disk: node_files.ts.
 *
 * Callbacks always run later, never from inside the call. A problem is reported as a text, and
 * fails only one snapshot, not the store.
 */
import { assert, concatBytes, type Timers } from "../../../base/index.js";
import type { SnapKey } from "../types/snapshot.js";

const NAME = /^rev_(\d{1,16})_(\d{1,16})_(\d{1,16})\.snap$/;

/** Returns the name of a received snapshot: TiKV's rev_{region}_{term}_{index}. */
export function snapFileName({ regionId, term, index }: SnapKey): string {
  return `rev_${regionId}_${term}_${index}.snap`;
}

/** Returns the key in a name made by snapFileName; undefined for any other name. */
export function parseSnapFileName(name: string): SnapKey | undefined {
  const match = NAME.exec(name);
  if (match === null) return undefined;
  const [regionId, term, index] = match.slice(1).map(Number) as [number, number, number];
  return { regionId, term, index };
}

/** A file being written, under a temporary name. One call at a time. */
export interface SnapFileWriter {
  /** Appends `bytes`; the caller must not change them afterwards. */
  append(bytes: Uint8Array, done: (problem: string | undefined) => void): void;
  /** Makes the file durable under its final name; from then on it is complete after any crash. */
  commit(done: (problem: string | undefined) => void): void;
  /**
   * Deletes the unfinished file; no callback follows. Idempotent. No effect after `commit` was
   * called, which then runs to its end.
   */
  discard(): void;
}

/** A file being read. One call at a time. */
export interface SnapFileReader {
  /**
   * Passes the bytes at `offset` to `done`: `length` of them, fewer only at the end of the file; a
   * view, valid until the next call.
   */
  read(offset: number, length: number, done: (result: Uint8Array | string) => void): void;
  /** Closes the file; no callback follows. Idempotent. */
  close(): void;
}

export interface SnapFiles {
  /** Where the files are, for messages. */
  readonly where: string;
  /**
   * Returns the complete files with their sizes in bytes. Must be called once, before everything
   * else.
   */
  list(): readonly { readonly name: string; readonly sizeBytes: number }[];
  create(name: string): SnapFileWriter;
  /** Returns undefined if there is no such file. */
  open(name: string): SnapFileReader | undefined;
  /** Removes a file if it exists; it may exist again after a crash. */
  remove(name: string): void;
}

/** The disk behind MemorySnapFiles; like a directory, it outlives them. */
export class MemorySnapDisk {
  readonly files = new Map<string, Uint8Array>();
  /** Removed files that a crash may bring back. */
  readonly removed = new Map<string, Uint8Array>();

  /**
   * Simulates a loss of power: uncommitted files are lost; with `resurrect`, removed files come
   * back.
   */
  crash(resurrect: boolean): void {
    if (resurrect) {
      for (const [name, bytes] of this.removed) {
        if (!this.files.has(name)) this.files.set(name, bytes);
      }
    }
    this.removed.clear();
  }
}

/** Files in memory, with the callbacks of files on a disk. */
export class MemorySnapFiles implements SnapFiles {
  readonly where = "memory";

  constructor(
    private readonly disk: MemorySnapDisk,
    private readonly timers: Timers,
  ) {}

  list(): readonly { readonly name: string; readonly sizeBytes: number }[] {
    return [...this.disk.files].map(([name, bytes]) => ({ name, sizeBytes: bytes.length }));
  }

  create(name: string): SnapFileWriter {
    const parts: Uint8Array[] = [];
    const calls = new Calls(this.timers);
    let committing = false;
    return {
      append: (bytes, done) => {
        parts.push(bytes);
        calls.later(() => done(undefined));
      },
      commit: (done) => {
        committing = true;
        // Two steps, so that a crash can happen after the file is durable but before the caller
        // knows it.
        calls.later(() => {
          this.disk.files.set(name, concatBytes(...parts));
          calls.later(() => done(undefined));
        });
      },
      discard: () => {
        if (!committing) calls.cancel();
      },
    };
  }

  open(name: string): SnapFileReader | undefined {
    const bytes = this.disk.files.get(name);
    if (bytes === undefined) return undefined;
    const calls = new Calls(this.timers);
    return {
      read: (offset, length, done) => {
        calls.later(() => done(bytes.subarray(offset, offset + length)));
      },
      close: () => calls.cancel(),
    };
  }

  remove(name: string): void {
    const bytes = this.disk.files.get(name);
    if (bytes === undefined) return;
    this.disk.files.delete(name);
    this.disk.removed.set(name, bytes);
  }
}

/** At most one scheduled callback, which can be cancelled. */
class Calls {
  private cancelLast: (() => void) | undefined;
  private cancelled = false;

  constructor(private readonly timers: Timers) {}

  later(callback: () => void): void {
    assert(this.cancelLast === undefined && !this.cancelled, "a file has one call at a time");
    this.cancelLast = this.timers.after(0, () => {
      this.cancelLast = undefined;
      callback();
    });
  }

  cancel(): void {
    this.cancelled = true;
    this.cancelLast?.();
    this.cancelLast = undefined;
  }
}
