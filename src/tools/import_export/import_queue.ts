/**
 * Writes batches side by side, and knows up to which pair everything is written. Their number and their bytes are
 * bounded: the next batch waits for room, and one that is larger than the bound is written alone. Two pairs with the
 * same key are never under way together: the later one wins, as in the file.
 */
import { bufferBytes } from "../../base/config/index.js";
import { assert, latin1 } from "../../base/index.js";
import type { DataPair } from "./format/index.js";
import type { KeyChange, Writer } from "./sides.js";

interface Write {
  readonly pairs: number;
  readonly bytes: number;
  readonly done: Promise<void>;
  isDone: boolean;
}

export class ImportQueue<P extends Pick<KeyChange, "key" | "value"> = DataPair> {
  private batch = new Map<string, P>();
  /** Pairs of the batch, those with the same key too. */
  private taken = 0;
  private bytes = 0;
  /** In the order of the file. */
  private writes: Write[] = [];
  private readonly keys = new Set<string>();
  private failure: { readonly error: unknown } | undefined;
  private _written = 0;

  constructor(
    private readonly writer: Writer<P>,
    private readonly inFlightBytesMax = bufferBytes("importWrites"),
  ) {}

  /** Number of pairs, from the start of the file, that are written. */
  get written(): number {
    return this._written;
  }

  /** Counts pairs that an earlier run has written. */
  skip(pairs: number): void {
    this._written += pairs;
  }

  /** Takes a pair; waits while too many batches are under way. Throws the first error of a write. */
  async put(pair: P): Promise<void> {
    const { bytes, pairs } = this.writer.most;
    const size = pair.key.length + (pair.value?.length ?? 0);
    if (this.batch.size >= pairs || (this.taken > 0 && this.bytes + size > bytes)) await this.flush();
    this.batch.set(latin1(pair.key), pair);
    this.taken++;
    this.bytes += size;
  }

  /** Resolves when everything is written. */
  async end(): Promise<void> {
    await this.flush();
    await this.room(0);
    assert(this.keys.size === 0, "no key is under way after the last write");
  }

  /** Sends the pairs that wait for a full batch. */
  async flush(): Promise<void> {
    const { batch, bytes, taken } = this;
    if (taken === 0) return;
    const names = [...batch.keys()];
    const overlaps = names.some((name) => this.keys.has(name));
    await this.room(overlaps ? 0 : this.writer.most.writes - 1, bytes);
    assert(!overlaps || this.keys.size === 0, "two writes of a key are never under way together");
    this.batch = new Map();
    this.taken = 0;
    this.bytes = 0;
    for (const name of names) this.keys.add(name);
    const done = this.writer.write([...batch.values()]).then(
      () => {
        write.isDone = true;
        for (const name of names) this.keys.delete(name);
        while (this.writes[0]?.isDone === true) this._written += this.writes.shift()?.pairs ?? 0;
      },
      (error: unknown) => {
        // Assertions: the next call throws `failure`.
        this.failure ??= { error };
      },
    );
    const write: Write = { pairs: taken, bytes, done, isDone: false };
    this.writes.push(write);
    // Otherwise the caller would read the next pair of that size meanwhile.
    if (bytes > this.inFlightBytesMax) await this.room(0);
  }

  /** Waits until at most `most` batches are under way, and until `bytes` fit beside them or they have all ended. */
  private async room(most: number, bytes = 0): Promise<void> {
    for (;;) {
      if (this.failure !== undefined) throw this.failure.error;
      const open = this.writes.filter(({ isDone }) => !isDone);
      const fits = open.reduce((sum, write) => sum + write.bytes, bytes) <= this.inFlightBytesMax;
      if (open.length === 0 || (open.length <= most && fits)) return;
      await Promise.race(open.map(({ done }) => done));
    }
  }
}
