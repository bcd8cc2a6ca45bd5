/**
 * Drives the id allocator: saves a window before it hands out the ids in it. The rules are in
 * ../id.
 */
import { assert, rethrowAssertion } from "../../base/index.js";
import { Serial } from "../../base/timers/index.js";
import { IdAllocator } from "../id/index.js";
import { type Kv, loadAllocId, saveAllocId } from "../storage/index.js";

/** With fewer ids left than this, the next window is saved in advance. */
const RESERVE_MIN = 100;

export class IdService {
  private extending = false;
  private isSaving = false;
  private readonly allocator: IdAllocator;
  private readonly kv: Kv;
  private readonly clusterId: bigint;
  /** Requests run one after another: two must not save windows at the same time. */
  private readonly serial = new Serial();
  private guard = (): void => {};
  private onSaved = (): void => {};

  constructor(kv: Kv, clusterId: bigint) {
    this.kv = kv;
    this.clusterId = clusterId;
    this.allocator = new IdAllocator(loadAllocId(kv, clusterId));
  }

  /** No id up to this one will be handed out any more. */
  get lastGiven(): number {
    return this.allocator.lastGiven;
  }

  /** End of the window that is on disk. */
  get savedEnd(): number {
    return this.allocator.savedEnd;
  }

  /** Sets what runs before ids are handed out; it may call `skipPast`. */
  beforeEach(guard: () => void): void {
    this.guard = guard;
  }

  /** Sets what runs when a new window is on disk. */
  watch(listener: () => void): void {
    this.onSaved = listener;
  }

  /** Hands out no id up to `id` from now on, and saves a window beyond it. */
  skipPast(id: number): void {
    this.allocator.skipPast(id);
    if (this.allocator.left === 0) this.extend();
  }

  /** Takes `count` (>= 1) consecutive ids; resolves with the largest, undefined if none is left. */
  alloc(count: number): Promise<number | undefined> {
    return this.serial.run(() => this.allocNow(count));
  }

  /** Saves the next window, so that `take` has ids. */
  reserve(): Promise<void> {
    return this.serial.run(async () => {
      // A leap during the save leaves the new window behind.
      do await this.save(this.allocator.nextEnd);
      while (this.allocator.savedEnd < this.allocator.lastGiven);
    });
  }

  /** Takes one id synchronously; undefined if none is left until the next window is saved. */
  take(): number | undefined {
    this.guard();
    if (this.allocator.left < RESERVE_MIN) this.extend();
    const step = this.allocator.alloc(1);
    return step.kind === "ok" ? step.last : undefined;
  }

  private extend(): void {
    if (this.extending) return;
    this.extending = true;
    const done = (): void => {
      this.extending = false;
    };
    // A failed write ends PD: the engine reports it.
    this.reserve().finally(done).catch(rethrowAssertion);
  }

  private async allocNow(count: number): Promise<number | undefined> {
    this.guard();
    for (;;) {
      const step = this.allocator.alloc(count);
      if (step.kind === "ok") return step.last;
      if (step.kind === "exhausted") return undefined;
      await this.save(step.end);
    }
  }

  private async save(end: number): Promise<void> {
    assert(!this.isSaving, "one window is saved at a time, so that its end never goes back on disk");
    assert(end >= this.savedEnd, "no window is written that ends before the one on disk");
    this.isSaving = true;
    try {
      await saveAllocId(this.kv, this.clusterId, end);
    } finally {
      this.isSaving = false;
    }
    this.allocator.saved(end);
    this.onSaved();
  }
}
