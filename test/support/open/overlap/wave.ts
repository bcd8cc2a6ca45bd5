/** Seeded programs whose calls overlap: waves of calls that nobody awaits, with close and reopen between them. */
import { ok } from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { Prng } from "../../../../src/base/index.js";
import { brief, Ledger, type Write } from "./ledger.js";

export interface Shape {
  readonly calls: number;
  readonly keys: number;
  /** The size of the largest values. */
  readonly bytes: number;
  /** Whether the program closes its store while the calls run. */
  readonly closes?: boolean;
}

/** Each makes one call before its first await, and checks the result. */
export type Calls = Record<string, () => Promise<unknown>>;

/** An open client or adapter. */
export interface Face {
  /** Calls that are done even if close() follows. */
  readonly writes: Calls;
  /** Calls that close() may end with an error. */
  readonly reads: Calls;
  /** Calls that a program awaits before close(). They are dear, so a wave has few. */
  readonly long: Calls;
  readonly pairs: () => Promise<Write[]>;
  readonly close: () => Promise<void>;
}

const LONG_CALLS_MAX = 40;

/** As deepStrictEqual, without a difference of megabytes in its message. */
export function same(actual: unknown, expected: unknown): void {
  if (isDeepStrictEqual(actual, expected)) return;
  ok(false, `${brief(actual).slice(0, 999)}, expected ${brief(expected).slice(0, 999)}`);
}

/** The arguments of calls. */
export class Draw {
  shape: Shape = { calls: 1, keys: 1, bytes: 0 };
  private count = 0;

  /** All keys begin with `space`, so that several programs can run on one store. */
  constructor(
    readonly prng: Prng,
    readonly space = "",
  ) {}

  private keyAt(index: number): string {
    return `${this.space}k${String(index).padStart(5, "0")}`;
  }

  /** Returns a text that no other call gets. */
  unique(): string {
    return `#${this.count++}:`;
  }

  key(): string {
    return this.keyAt(this.prng.below(this.shape.keys));
  }

  some<T>(make: () => T): T[] {
    return Array.from({ length: this.prng.below(5) }, make);
  }

  value(): string {
    const { prng, shape } = this;
    if (prng.ratio(1, 4)) return prng.pick(["", String(prng.below(100))]);
    return this.unique().padEnd(shape.bytes >> prng.pick([0, 0, 2, 6, 12]), "x");
  }

  /** Puts and deletes. */
  writes(): Write[] {
    return this.some(() => [this.key(), this.prng.ratio(1, 3) ? undefined : this.value()]);
  }

  /** `keys` are all that the range can have, in the order of a scan. */
  range(reverse = this.prng.ratio(1, 2)) {
    const [first, length] = [this.prng.below(this.shape.keys), this.prng.below(9)];
    const keys = Array.from({ length }, (_, i) => this.keyAt(first + i));
    const limit = this.prng.pick([1, 3, Infinity, Infinity]);
    const range = { start: this.keyAt(first), end: this.keyAt(first + length), limit, reverse };
    return { keys: reverse ? keys.reverse() : keys, range };
  }
}

async function runWave(face: Face, { prng, shape }: Draw): Promise<void> {
  const kinds = Object.entries({ ...face.writes, ...face.reads });
  // Some kinds dominate each wave.
  const favoured = [prng.pick(kinds), prng.pick(kinds), prng.pick(kinds)];
  const long = shape.closes ? [] : Object.entries(face.long);
  const pauses = shape.calls < 1000 && prng.ratio(1, 2);
  const running: Promise<unknown>[] = [];
  let failure: Error | undefined;
  for (let i = 0; i < shape.calls; i++) {
    const isLong = long.length > 0 && prng.ratio(1, Math.max(8, shape.calls / LONG_CALLS_MAX));
    const [name, call] = prng.pick(isLong ? long : prng.pick([kinds, kinds, favoured]));
    const onError = (cause: Error & { code?: string }): void => {
      if (shape.closes && name in face.reads && /Closed|NOT_OPEN/.test(`${cause.code}`)) return;
      failure ??= new Error(`${brief(shape)}, call ${i}, ${name}: ${cause.message}`, { cause });
    };
    running.push(call().catch(onError));
    if (pauses && prng.ratio(1, 3)) {
      await prng.pick<() => unknown>([() => {}, nextTurn, () => prng.pick(running)])();
    }
  }
  await Promise.all([...running, shape.closes && face.close()]);
  if (failure !== undefined) throw failure;
}

/** Runs waves, and compares all pairs after each. Unless `isDurable`, a store that is opened again is empty. */
export async function runWaves(
  open: (ledger: Ledger, draw: Draw) => Promise<Face>,
  shapes: Iterable<Shape>,
  prng: Prng,
  isDurable: boolean,
  space = "",
): Promise<void> {
  const draw = new Draw(prng, space);
  let ledger = new Ledger();
  let face = await open(ledger, draw);
  try {
    for (const shape of shapes) {
      draw.shape = shape;
      await runWave(face, draw);
      if (shape.closes) {
        if (!isDurable) ledger = new Ledger();
        face = await open(ledger, draw);
      }
      same(await face.pairs(), ledger.pairs());
    }
  } finally {
    await face.close();
  }
}
