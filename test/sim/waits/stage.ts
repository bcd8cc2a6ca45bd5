/** What the programs of a run share: its plan, its random numbers and the record of its calls. */
import type { Prng } from "../../../src/base/index.js";
import { TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import { COUNTER, LEASE, type WaitsPlan } from "./draw.js";
import type { Call, Limits, Write } from "./history.js";
import type { ClientProcess } from "./process.js";
import { type Clocks, Recorder } from "./recorder.js";

/** The bits of a sum that a number holds exactly, and that one direct call may add. */
const BITS = 44;
/** A dead client's keys are free after about 2 s. */
const DEAD_HOLD_MS = 2_500;
/** The manual's figure for a client that dies in a commit. */
const DEAD_COMMIT_MS = 4_000;
/** An async commit is acknowledged before its last messages have arrived. */
const LAST_MESSAGE_US = 1_000;

/** The options of a call, and what they allow. */
export interface Haste {
  readonly options: { readonly timeoutMs?: number; readonly signal?: AbortSignal };
  readonly limits: Limits;
}

export class Stage {
  readonly calls: Call[] = [];
  /** The calls that have not ended, with their clients. */
  readonly running = new Map<Recorder, ClientProcess>();
  /** Called when a call has begun. */
  onCall = (_process: ClientProcess): void => {};
  /** The calls that may have written, with their clients. */
  private readonly written = new Map<Recorder, ClientProcess>();
  private values = 0;
  private bits = 0;

  constructor(
    readonly plan: WaitsPlan,
    readonly prng: Prng,
    readonly clocks: Clocks,
  ) {}

  /** Makes a call. `work` resolves with whether it has written. */
  async record(
    process: ClientProcess,
    label: string,
    work: (recorder: Recorder) => Promise<boolean>,
    mayConflict = false,
  ): Promise<void> {
    const name = `${process.host.name}#${this.calls.length}`;
    const recorder = new Recorder(name, label, this.clocks, mayConflict);
    this.calls.push(recorder.call);
    this.running.set(recorder, process);
    this.onCall(process);
    try {
      recorder.end((await work(recorder)) ? "written" : "none");
    } catch (error) {
      recorder.fail(error);
    }
    this.running.delete(recorder);
    if (recorder.call.effect !== "none") this.written.set(recorder, process);
  }

  /** Turns off the machine of a client. None of its calls ends, and nobody is told. */
  kill(process: ClientProcess): void {
    process.host.crash();
    for (const [recorder, owner] of this.running) {
      if (owner !== process) continue;
      const isCommitting = recorder.phase?.wants.write !== undefined;
      recorder.die(Math.max(recorder.deadHoldMs ?? 0, isCommitting ? DEAD_COMMIT_MS : DEAD_HOLD_MS));
      this.running.delete(recorder);
    }
    for (const [recorder, owner] of this.written) {
      const agoUs = this.clocks.nowUs() - (recorder.phase?.toUs ?? 0);
      if (owner === process && agoUs < LAST_MESSAGE_US) recorder.die(DEAD_COMMIT_MS);
    }
  }

  /** Returns the length of a function. Many take the longest time, or none. */
  functionMs(): number {
    const { functionMaxMs } = this.plan;
    return this.prng.pick([0, functionMaxMs, this.prng.below(functionMaxMs + 1), this.prng.below(functionMaxMs + 1)]);
  }

  /** Returns a time that ends about half of the waits for a function. */
  shortMs(): number {
    return 1 + this.prng.below(Math.max(30, this.plan.functionMaxMs / 2));
  }

  haste({ host }: ClientProcess, defaultMs = TXN_CLIENT_DEFAULTS.timeoutMs): Haste {
    const within = (ms: number): Limits => ({ leastMs: ms, mostMs: ms, parts: 1 });
    if (!this.prng.ratio(this.plan.hastyPercent, 100)) return { options: {}, limits: within(defaultMs) };
    const ms = this.shortMs();
    if (this.prng.ratio(2, 3)) return { options: { timeoutMs: ms }, limits: within(ms) };
    const controller = new AbortController();
    host.afterUs(1000 * ms, () => controller.abort());
    const abortUs = this.clocks.nowUs() + 1000 * ms;
    return { options: { signal: controller.signal }, limits: { ...within(defaultMs), abortUs } };
  }

  /** Returns between one and `most` of the plain keys, in any order. */
  someKeys(most: number): string[] {
    const keys = [...this.plan.keys];
    this.prng.shuffle(keys);
    return keys.slice(0, this.prng.range(1, most + 1));
  }

  /** Returns a key that a running retry writes, other than the counter; if there is none, a plain key. */
  busyKey(): string {
    const keys = [...this.running.keys()]
      .flatMap(({ call, holds }) => (call.runs.length > 1 ? (holds.write ?? []) : []))
      .filter((key) => key !== COUNTER);
    return this.prng.pick(keys.length > 0 ? keys : this.plan.keys);
  }

  /** Returns a range of plain keys, with the keys of the run that may be in it. */
  someRange(): { range: { start: string; end: string }; keys: string[] } {
    const start = this.prng.pick(["a1", "b1"]);
    const range = { start, end: `${start[0]}3` };
    return { range, keys: this.plan.keys.filter((key) => key >= start && key < range.end) };
  }

  /** Returns the options of a write of `key`. The lease always expires, and so does the counter beside it. */
  expiryOf(key: string): { ttlSeconds?: number } {
    const expires = key === LEASE || (key === COUNTER && this.plan.kinds.includes("lease"));
    return expires ? { ttlSeconds: this.plan.ttlMs / 1000 } : {};
  }

  newPut(key: string): Write & { kind: "put" } {
    return { kind: "put", key, value: `v${this.values++}` };
  }

  /** Returns undefined once the bits are used up. */
  newAdd(): (Write & { kind: "add" }) | undefined {
    return this.bits < BITS ? { kind: "add", key: COUNTER, bit: 1n << BigInt(this.bits++) } : undefined;
  }
}
