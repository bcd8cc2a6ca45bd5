/**
 * Cuts the pairs of a part into pieces, each for a file of its own. An encrypted file or one in S3 cannot be resumed
 * midway, and a finished piece is never read again.
 */
import { MIB, nextKey } from "../../../base/index.js";
import { type Batch, bytesOf, firstKeyOf, type Reader } from "../../import_export/index.js";

/** A small store stays in one file, however slow the machine is. */
const PIECE_BYTES_MIN = MIB;
const PIECE_MS_MAX = 60_000;
/** Share of a run's time so far that its next piece may take: a kill loses little, and a long run has few files. */
const RUN_SHARE = 0.25;

/** The shortest time of a piece: of a base, which short runs must finish, and of an ordinary backup. */
export const PIECE_MS_MIN = { base: 200, ordinary: PIECE_MS_MAX };

/** Returns how long a piece may take that begins `runMs` after the start of its run. */
export function pieceMs(runMs: number, leastMs: number): number {
  return Math.max(leastMs, Math.min(PIECE_MS_MAX, RUN_SHARE * runMs));
}

export class PartCutter {
  /** All keys before it are handed out; undefined at the end of the part. */
  next: Uint8Array | undefined;
  private readonly batches: AsyncIterator<Batch>;
  /** Read, and not handed out yet. */
  private held: Batch = [];

  constructor(
    private readonly reader: Reader<Batch>,
    start: Uint8Array,
    private readonly signal: AbortSignal | undefined,
  ) {
    this.next = start;
    this.batches = reader.read({ start })[Symbol.asyncIterator]();
  }

  /** Returns the next piece, or undefined if it has no pairs. It must be read to its end. */
  async take(ms: number): Promise<Reader<Batch> | undefined> {
    const endMs = performance.now() + ms;
    const isOver = (isLongEnough: boolean): boolean =>
      this.signal?.aborted === true || (isLongEnough && performance.now() >= endMs);
    // In API V1, the reader of raw pairs may pass all that transactions have stored, and find nothing.
    while (this.holdsNothing()) {
      if (!(await this.advance()) || (this.holdsNothing() && isOver(true))) return undefined;
    }
    return { timestamp: this.reader.timestamp, read: () => this.until(isOver) };
  }

  private async *until(isOver: (isLongEnough: boolean) => boolean) {
    let bytes = 0;
    do {
      bytes += bytesOf(this.held);
      yield this.held;
      // Reading on first keeps a part from ending with an empty file.
    } while ((await this.advance()) && !isOver(bytes >= PIECE_BYTES_MIN || this.holdsNothing()));
  }

  private holdsNothing(): boolean {
    return firstKeyOf(this.held) === undefined;
  }

  /** Reads a batch in place of the one that is held. Returns false at the end of the part. */
  private async advance(): Promise<boolean> {
    const { done, value } = await this.batches.next();
    this.held = done === true ? [] : value;
    const passed = this.reader.passedKey?.();
    if (done === true) this.next = undefined;
    else this.next = firstKeyOf(this.held) ?? (passed === undefined ? this.next : nextKey(passed));
    return done !== true;
  }
}
