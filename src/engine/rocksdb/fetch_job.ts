/** Answers the needs of one job (fetch_port.ts) in the worker, all at the same time. Hot path. */
import { compareBytes, lowerBound, rethrowAssertion } from "../../base/index.js";
import { runJobAsync } from "../cold/job.js";
import { AnswerWriter, type Frames, type NeedAt } from "../cold/need.js";
import type { NativeDb, OnChunk } from "./native.js";
import { type Cursor, type Pins, unreadableBlock } from "./pins.js";
import { PIN_NONE, READ_THREADS } from "./protocol.js";
import { type Part, withBytes } from "./text_bytes.js";

/** From this size on, the transfer of a value costs less than its copy. */
const APART_BYTES_MIN = 32 * 1024;
/** One call of the binding reads its keys one after the other. So many are worth a call in a further thread. */
const THREAD_NEEDS_MIN = 8;
/** So many seeks in ascending order are those of one batch, whose keys may all be new. */
const RUN_NEEDS_MIN = 8;
/** In entries. A seek takes two trips to the pool. */
const SEEK_COST = 64;
/** So many seeks for one entry share an iterator, which costs as much as the rest of a seek. */
const SHARING_NEEDS = 8;
/** A seek that takes longer has waited for the disk, or has passed many deleted entries. */
const QUICK_SEEK_MS = 0.25;
/** A job that has blocked the worker for so much longer than quick seeks would leaves the rest to the pool. */
const BLOCKED_MS_MAX = 2;
/** Fewer keys and values in a chunk are few or long, and not worth another copy. */
const JOINED_PARTS_MIN = 32;

/** The answer to one need, while it is read. */
class NeedReading {
  /** Each key, followed by its value. A piece may have many of them. */
  readonly pieces: Part[] = [];
  /** Of each key and value. */
  readonly lengths: number[] = [];
  value: Part | undefined;
  isWhole = false;
  error: unknown;
  private bytes = 0;

  constructor(readonly need: NeedAt) {}

  get count(): number {
    return this.lengths.length / 2;
  }

  get firstKey(): Uint8Array | undefined {
    return withBytes(this.pieces.slice(0, 1))[0]?.subarray(0, this.lengths[0]);
  }

  get wantsMore(): boolean {
    return !this.isWhole && this.count < this.need.items && this.bytes < this.need.bytes;
  }

  /** Returns whether `key` lies within the bound; if not, the answer is whole. */
  reaches(key: Uint8Array | undefined): key is Uint8Array {
    const { bound, kind } = this.need;
    this.isWhole = key === undefined || compareBytes(key, bound) < 0 === (kind === "reverse");
    return !this.isWhole;
  }

  add(key: Part, value: Part): void {
    this.pieces.push(key, value);
    this.lengths.push(key.length, value.length);
    this.bytes += key.length + value.length;
  }

  /** Adds the entry that an iterator without a bound has found. A marker follows all keys, so there is one. */
  addSought(error: Error | undefined, [value, key]: Part[]): void {
    if (error !== undefined || key === undefined) this.error = error ?? unreadableBlock();
    else if (this.reaches(withBytes([key])[0])) this.add(key, value as Part);
  }

  /** Adds a native chunk. A forward one must lie within the bound. */
  addChunk(parts: Part[], finished: boolean): void {
    if (this.need.kind === "forward") {
      const first = this.pieces.length;
      while (parts.length > 0) this.add(parts.pop() as Part, parts.pop() as Part);
      this.joinFrom(first);
    } else if (parts.length + this.count === 0) {
      // The marker lies below all keys. The binding loses the error of a reverse seek.
      this.error = unreadableBlock();
    } else {
      const pairs = withBytes(parts);
      while (pairs.length > 0 && this.reaches(pairs.at(-1))) this.add(pairs.pop() as Part, pairs.pop() as Part);
    }
    if (finished && this.count < this.need.items) this.isWhole = true;
  }

  /** One string reaches the frame in one call, and the collector need not move thousands until the job ends. */
  private joinFrom(first: number): void {
    const { pieces } = this;
    if (pieces.length - first < JOINED_PARTS_MIN) return;
    if (pieces.findLastIndex((piece) => typeof piece !== "string") < first) pieces.push(pieces.splice(first).join(""));
  }
}

export class FetchJobs {
  /** Calls of `readPoints` under way, of all jobs. Invariant: at most READ_THREADS, so that a write finds a thread. */
  private pointCalls = 0;
  /** The calls beyond those; the needs of the running jobs bound their number. */
  private readonly waiting: (() => void)[] = [];
  /** Whether the last seeks for one entry were quick. */
  private areSeeksQuick = false;

  constructor(
    private readonly db: NativeDb,
    private readonly pins: Pins,
    private readonly described: (error: unknown) => { code: string; message: string },
  ) {}

  answer(job: Uint8Array): Promise<Frames> {
    return runJobAsync(job, SEEK_COST, (needs) => this.read(needs));
  }

  private async read(needs: readonly NeedAt[]): Promise<Frames> {
    const startedMs = performance.now();
    const readings = needs.map((need) => new NeedReading(need));
    const points = new Map<number, NeedReading[]>();
    const running: Promise<void>[] = [];
    const seeks: NeedReading[] = [];
    for (const reading of readings) {
      const { kind, only, snapshot } = reading.need;
      if (kind !== "point" && only.length === 0) seeks.push(reading);
      else if (points.has(snapshot)) points.get(snapshot)?.push(reading);
      else points.set(snapshot, [reading]);
    }
    const apartFromRuns: NeedReading[] = [];
    for (const run of ascendingRuns(seeks)) {
      if (run.length >= RUN_NEEDS_MIN) running.push(this.readRun(run));
      else apartFromRuns.push(...run);
    }
    running.push(this.readAll(apartFromRuns));
    for (const [pin, ofPin] of points) {
      const threads = pin === PIN_NONE ? Math.max(1, READ_THREADS - this.pointCalls) : 1;
      const size = Math.max(THREAD_NEEDS_MIN, Math.ceil(ofPin.length / threads));
      for (let at = 0; at < ofPin.length; at += size)
        running.push(this.readPointsSerially(pin, ofPin.slice(at, at + size)));
    }
    await Promise.all(running);
    const answers = new AnswerWriter();
    const apart: Uint8Array[] = [];
    for (const { error, isWhole, lengths, need, pieces, value } of readings) {
      answers.entries(pieces, lengths);
      if (error !== undefined) answers.fail(this.described(error));
      else if (
        typeof value === "object" &&
        value.length >= APART_BYTES_MIN &&
        value.length === value.buffer.byteLength
      ) {
        answers.valueApart();
        apart.push(value);
      } else if (need.kind === "point") answers.value(value);
      else answers.end(isWhole);
    }
    return [answers.finish(performance.now() - startedMs), ...apart];
  }

  private async readPointsSerially(pin: number, readings: readonly NeedReading[]): Promise<void> {
    if (this.pointCalls < READ_THREADS) this.pointCalls++;
    else await new Promise<void>((resolve) => this.waiting.push(resolve));
    await this.readPoints(pin, readings);
    const next = this.waiting.shift();
    if (next === undefined) this.pointCalls--;
    else next();
  }

  private async readPoints(pin: number, readings: readonly NeedReading[]): Promise<void> {
    const { db, pins } = this;
    const keys: Uint8Array[] = [];
    for (const { need } of readings) {
      if (need.kind === "point") keys.push(need.key);
      else keys.push(...need.only);
    }

    try {
      const values = await (pin === PIN_NONE
        ? db.getParts(keys)
        : pins.exclusively(pin, () => pins.getMany(pin, keys)));
      let next = 0;
      for (const reading of readings) {
        if (reading.need.kind === "point") reading.value = values[next++];
        for (const key of reading.need.only) {
          const value = values[next++];
          if (value !== undefined) reading.add(key, value);
        }
        reading.isWhole = true;
      }
    } catch (error) {
      rethrowAssertion(error);
      // A damaged block fails only the keys that lie in it.
      if (readings.length > 1) for (const reading of readings) await this.readPoints(pin, [reading]);
      else (readings[0] as NeedReading).error = error;
    }
  }

  /**
   * A seek passes all entries that are deleted, or newer than its state, up to the next live one, whatever its bound.
   * So the needs that lie in one gap share a seek. After a gap with few, the others seek at the same time.
   */
  private async readRun(run: readonly NeedReading[]): Promise<void> {
    const { bound } = (run.at(-1) as NeedReading).need;
    let rest = run;
    while (rest.length > 1) {
      const probe = new NeedReading({ ...(rest[0] as NeedReading).need, bound, items: 1 });
      await this.readEntries(probe);
      if (probe.error !== undefined) break;
      const gapEnd = probe.firstKey ?? bound;
      const empty = lowerBound(rest, ({ need }) => compareBytes(need.bound, gapEnd) <= 0);
      for (const reading of rest.slice(0, empty)) reading.isWhole = true;
      rest = rest.slice(empty);
      if (empty < RUN_NEEDS_MIN) break;
    }
    await this.readAll(rest);
  }

  private async readAll(readings: readonly NeedReading[]): Promise<void> {
    const { long = [], short = [] } = Object.groupBy(readings, ({ need: { items, kind, snapshot } }) =>
      items === 1 && kind === "forward" && snapshot === PIN_NONE ? "short" : "long",
    );
    await Promise.all([this.readShort(short), ...long.map((reading) => this.readEntries(reading))]);
  }

  /**
   * An iterator that is used again seeks on the worker, where a wait for the disk would hold up all reads and writes.
   * So iterators are shared only while seeks are quick. They are created now, and so read the newest state.
   */
  private async readShort(readings: NeedReading[]): Promise<void> {
    const [startedMs, count] = [performance.now(), readings.length];
    if (count === 0) return;
    let blockedMs = 0;
    const share = (): Promise<void> =>
      new Promise((resolve) => {
        const iterator = this.db.seeker();
        const readNext = (): void => {
          const reading = blockedMs > BLOCKED_MS_MAX ? undefined : readings.pop();
          if (reading === undefined) {
            end();
            return;
          }
          const soughtMs = performance.now();
          iterator.seek(reading.need.key);
          blockedMs += performance.now() - soughtMs - QUICK_SEEK_MS;
          iterator.nextParts((error, parts) => {
            reading.addSought(error, parts);
            // RocksDB aborts the process when a failed iterator is moved.
            if (reading.error === undefined) readNext();
            else end();
          });
        };
        const end = (): void => {
          iterator.drop();
          resolve();
        };
        readNext();
      });
    if (this.areSeeksQuick) await Promise.all(Array.from({ length: Math.floor(count / SHARING_NEEDS) }, share));
    await Promise.all(readings.map((reading) => this.readNewest(reading)));
    if (count >= SHARING_NEEDS) this.areSeeksQuick = performance.now() - startedMs < count * QUICK_SEEK_MS;
  }

  private readEntries(reading: NeedReading): Promise<void> {
    return reading.need.snapshot === PIN_NONE ? this.readNewest(reading) : this.readOlder(reading);
  }

  private async readOlder(reading: NeedReading): Promise<void> {
    const { need } = reading;
    const { pins } = this;
    // This brings the blocks of the seek into the system's cache.
    const probe = new NeedReading({ ...need, items: 1 });
    if (need.kind === "reverse" || !pins.standsAt(need.snapshot, need.key)) await this.readNewest(probe);
    try {
      if (probe.error !== undefined) throw probe.error;
      await pins.exclusively(need.snapshot, () => {
        const { forward, reverse } = pins.get(need.snapshot);
        return readPinned(need.kind === "reverse" ? reverse : forward, reading);
      });
    } catch (error) {
      rethrowAssertion(error);
      reading.error = error;
    }
  }

  private readNewest(reading: NeedReading): Promise<void> {
    return new Promise((resolve) => {
      const iterator = this.db.iteratorFor(reading.need);
      const onChunk: OnChunk = (error, parts, finished) => {
        if (error === undefined) reading.addChunk(parts, finished);
        else reading.error = error;
        if (reading.error === undefined && reading.wantsMore) return iterator.nextParts(onChunk);
        iterator.drop();
        resolve();
      };
      iterator.nextParts(onChunk);
    });
  }
}

/** Splits seeks into runs that go forward in one state, each seek beginning at or after the bound of the last. */
function ascendingRuns(seeks: readonly NeedReading[]): NeedReading[][] {
  const runs: NeedReading[][] = [];
  let last: NeedAt | undefined;
  for (const reading of seeks) {
    const { kind, key, snapshot } = reading.need;
    if (kind === "forward" && last?.kind === kind && last.snapshot === snapshot && compareBytes(last.bound, key) <= 0)
      runs.at(-1)?.push(reading);
    else runs.push([reading]);
    last = reading.need;
  }
  return runs;
}

async function readPinned(cursor: Cursor, reading: NeedReading): Promise<void> {
  await cursor.seek(reading.need.key, !cursor.reverse);
  const { bound, items } = reading.need;
  const fits = (count: number, lastKey: Uint8Array): boolean =>
    reading.count + count <= items && compareBytes(lastKey, bound) < 0;
  while (!cursor.reverse && reading.wantsMore) {
    const chunk = await cursor.takeChunk(fits);
    if (chunk === undefined) break;
    reading.addChunk(chunk, false);
  }
  while (reading.wantsMore) {
    const key = cursor.peekNow() ?? (await cursor.peek());
    if (reading.reaches(key)) reading.add(key, cursor.take());
  }
}
