/** What the single calls of a run have done and seen, and the check of it. */
import { type Prng, utf8 } from "../../../src/base/index.js";
import { crc64 } from "../../../src/base/kernel/index.js";
import { pairHash } from "../../../src/base/os/index.js";
import type { KeyMode } from "../../../src/client/key_mode.js";
import type { RawChecksum } from "../../../src/client/pairs/types.js";
import { checkIncrements, type Increment } from "../checkers/increments.js";
import { checkLinearizability } from "../checkers/index.js";
import { CheckFailed } from "../cluster/view.js";
import { History, type Life, type Operation, type Value } from "../history.js";
import type { SimOptions } from "../options.js";
import { type Registers, registersOf } from "./keys.js";

const SECOND_US = 1_000_000;
/** The life of keys that must outlast the run. */
export const LONG_TTL_SECONDS = 10_000;

/** A new value for a register. */
export interface Fresh {
  readonly value: string;
  readonly ttlSeconds: number;
}

export class CallsModel {
  readonly history = new History();
  readonly increments: Increment[] = [];
  readonly registers: Registers;
  readonly hottest: string;
  readonly hasTtl: boolean;
  /** Whether an increment that gave the counter an expiry was acknowledged. */
  counterExpires = false;
  /** By how much the wall clocks of a writing and a reading store can differ. */
  private readonly skewUs: number;
  private readonly lives = new Map<string, Life>();
  private readonly wrongAnswers: string[] = [];
  private values = 0;

  constructor(options: SimOptions, prng: Prng) {
    this.registers = registersOf(options.keys);
    this.hottest = this.registers.all[(options.keys >>> 1) - prng.below(2)] as string;
    // The keys of open() expire by PD's time, which leaps; ../expiry has the model for that.
    this.hasTtl = options.drawn?.mode !== "V1" && options.isSingle !== true;
    this.skewUs = 1_000 + (options.faults.clockSkew > 0 ? 2_000 * options.skewMaxMs : 0);
  }

  /** Returns a value that no other write has. Where keys can expire, some values do so soon. */
  fresh(prng: Prng, mayExpire = true): Fresh {
    const value = `v${this.values++}`;
    const ttlSeconds = mayExpire && this.hasTtl && prng.ratio(1, 4) ? prng.pick([1, 1, 2, 5]) : Infinity;
    if (ttlSeconds < Infinity) this.lives.set(value, this.lifeOf(ttlSeconds));
    return { value, ttlSeconds };
  }

  /** Returns the operation that writes a value from fresh(), or deletes. */
  writeOf(value: Value): Operation {
    if (value === null) return { kind: "delete" };
    return { kind: "put", value, life: this.lives.get(value) };
  }

  swapOf(expect: Value, value: string): Operation {
    return { kind: "cas", expect, value, life: this.lives.get(value) };
  }

  /** Notes an answer that differs from the only right one. */
  expect(call: string, got: unknown, right: unknown): void {
    if (show(got) === show(right)) return;
    this.wrongAnswers.push(`${call} returns ${show(got)} instead of ${show(right)}`);
  }

  /** Notes the seconds that a key has left at `nowUs`, if it got LONG_TTL_SECONDS during the run. */
  expectLongTtl(key: string, seconds: number | undefined, nowUs: number): void {
    const { leastUs, mostUs } = this.lifeOf(LONG_TTL_SECONDS);
    const leftUs = (seconds ?? 0) * SECOND_US;
    if (leastUs - nowUs <= leftUs && leftUs < mostUs + SECOND_US) return;
    this.expect(`ttl(${key}) at ${nowUs} us`, seconds, `about ${LONG_TTL_SECONDS}`);
  }

  /** Throws CheckFailed if an answer was wrong. */
  check(): void {
    const [wrong] = this.wrongAnswers;
    if (wrong !== undefined) throw new CheckFailed("calls", wrong);
    this.checkRegisters();
    checkIncrements(this.increments);
  }

  checkRegisters(): void {
    checkLinearizability(this.history.byKey());
  }

  /** Stores count in whole seconds, so a key may lose up to a second of its life. */
  private lifeOf(ttlSeconds: number): Life {
    const ttlUs = ttlSeconds * SECOND_US;
    return { leastUs: ttlUs - SECOND_US - this.skewUs, mostUs: ttlUs + this.skewUs };
  }
}

/** Returns the value of a key that never changes. */
export function stillValue(key: string): string {
  return `value of ${key}`;
}

/** Returns the checksum of keys that never change. It covers the keys as requests carry them. */
export function stillChecksum(keys: readonly string[], mode: KeyMode, kind: "raw" | "txn"): RawChecksum {
  const sum = { checksum: 0n, totalKvs: BigInt(keys.length), totalBytes: 0n };
  for (const key of keys) {
    const [wire, value] = [mode.toWire(utf8(key)), utf8(stillValue(key))];
    sum.checksum ^= (kind === "raw" ? crc64 : pairHash)(wire, value);
    sum.totalBytes += BigInt(wire.length + value.length);
  }
  return sum;
}

function show(value: unknown): string {
  return JSON.stringify(value, (_key, item) => (typeof item === "bigint" || item === Infinity ? `${item}` : item));
}
