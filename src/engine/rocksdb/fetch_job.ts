/** Answers the needs of one job (fetch_port.ts) in the worker, all at the same time. Hot path. */
import { compareBytes } from "../../base/index.js";
import { CF_PREFIX } from "../cf.js";
import { AnswerWriter, decodeNeeds, type NeedAt } from "../cold/need.js";
import type { NativeDb } from "./native.js";
import { type Cursor, type Pins, unreadableBlock } from "./pins.js";
import { type FetchFrames, PIN_NONE } from "./protocol.js";

/** From this size on, the transfer of a value costs less than its copy. */
const APART_BYTES_MIN = 32 * 1024;

/** The answer to one need, while it is read. */
class NeedReading {
  /** Keys and values in turns. */
  readonly pairs: Uint8Array[] = [];
  value: Uint8Array | undefined;
  isWhole = false;
  error: unknown;
  private bytes = 0;

  constructor(readonly need: NeedAt) {}

  get wantsMore(): boolean {
    return !this.isWhole && this.pairs.length < 2 * this.need.items && this.bytes < this.need.bytes;
  }

  /** Returns whether `key` lies within the bound; if not, the answer is whole. */
  reaches(key: Uint8Array | undefined): key is Uint8Array {
    const { bound, kind } = this.need;
    this.isWhole = key === undefined || compareBytes(key, bound) < 0 === (kind === "reverse");
    return !this.isWhole;
  }

  add(key: Uint8Array, value: Uint8Array): void {
    this.pairs.push(key, value);
    this.bytes += key.length + value.length;
  }
}

export class FetchJobs {
  constructor(
    private readonly db: NativeDb,
    private readonly pins: Pins,
    private readonly described: (error: unknown) => { code: string; message: string },
  ) {}

  /** Returns the arguments of `decodeAnswers`. Each has a buffer of its own, which can be transferred. */
  async answer(job: Uint8Array): Promise<FetchFrames> {
    const startedMs = performance.now();
    const readings = decodeNeeds(job).map((need) => new NeedReading(need));
    const points = new Map<number, NeedReading[]>();
    const running: Promise<void>[] = [];
    for (const reading of readings) {
      const { kind, snapshot } = reading.need;
      if (kind !== "point") running.push(this.readEntries(reading));
      else if (points.has(snapshot)) points.get(snapshot)?.push(reading);
      else points.set(snapshot, [reading]);
    }
    for (const [pin, ofPin] of points) running.push(this.readPoints(pin, ofPin));
    await Promise.all(running);
    const answers = new AnswerWriter();
    const apart: Uint8Array[] = [];
    for (const { error, isWhole, need, pairs, value } of readings) {
      for (let i = 0; i < pairs.length; i += 2)
        answers.entry(pairs[i] as Uint8Array, pairs[i + 1] as Uint8Array);
      if (error !== undefined) answers.fail(this.described(error));
      else if (
        value !== undefined &&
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

  private async readPoints(pin: number, readings: readonly NeedReading[]): Promise<void> {
    const { db, pins } = this;
    const keys = readings.map(({ need }) => need.key);
    try {
      // For a pin this brings the blocks into the cache, so that its seeks do not hold up the worker.
      let values = await db.getMany(keys);
      if (pin !== PIN_NONE) values = await pins.inTurn(pin, () => pins.getMany(pin, keys));
      readings.forEach((reading, i) => {
        reading.value = values[i];
      });
    } catch (error) {
      // A damaged block fails only the keys that lie in it.
      if (readings.length > 1)
        for (const reading of readings) await this.readPoints(pin, [reading]);
      else (readings[0] as NeedReading).error = error;
    }
  }

  private async readEntries(reading: NeedReading): Promise<void> {
    const { need } = reading;
    const { pins } = this;
    try {
      if (need.snapshot === PIN_NONE) return await this.readNewest(reading);
      // This brings the blocks of the seek into the system's cache.
      await this.readNewest(new NeedReading({ ...need, items: 1 }));
      await pins.inTurn(need.snapshot, () => {
        const { forward, reverse } = pins.get(need.snapshot);
        return readPinned(need.kind === "reverse" ? reverse : forward, reading);
      });
    } catch (error) {
      reading.error = error;
    }
  }

  private async readNewest(reading: NeedReading): Promise<void> {
    const { need } = reading;
    const iterator = this.db.iteratorFor(need);
    try {
      while (reading.wantsMore) {
        const { finished, reversedPairs: pairs } = await iterator.next();
        if (need.key[0] !== CF_PREFIX.write) this.db.onValues(pairs);
        // The marker lies below all keys. The binding loses the error of a reverse seek.
        if (need.kind === "reverse" && pairs.length + reading.pairs.length === 0)
          throw unreadableBlock();
        while (pairs.length > 0 && reading.reaches(pairs.at(-1))) {
          reading.add(pairs.pop() as Uint8Array, pairs.pop() as Uint8Array);
        }
        if (finished && reading.pairs.length < 2 * need.items) reading.isWhole = true;
      }
    } finally {
      void iterator.end();
    }
  }
}

async function readPinned(cursor: Cursor, reading: NeedReading): Promise<void> {
  await cursor.seek(reading.need.key, !cursor.reverse);
  while (reading.wantsMore) {
    const key = cursor.peekNow() ?? (await cursor.peek());
    if (reading.reaches(key)) reading.add(key, cursor.take());
  }
}
