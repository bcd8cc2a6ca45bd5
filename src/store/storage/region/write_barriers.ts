/**
 * Counts the writes under way in each region, and has a barrier for each region. While the barrier is
 * closed, new writes wait, so that the others can end and a reader finds the region unchanged.
 * Waiting writes keep their order. Bounded: waiting writes count against the write quota.
 */
import { assert } from "../../../base/index.js";

interface WriteBarrier {
  inFlight: number;
  /** Writes that wait; undefined while the barrier is open. */
  held: (() => void)[] | undefined;
  onDrained: (() => void) | undefined;
}

export class WriteBarriers {
  /** Regions with a write under way or a closed barrier. */
  private readonly regions = new Map<number, WriteBarrier>();

  isClosed(regionId: number): boolean {
    return this.regions.get(regionId)?.held !== undefined;
  }

  /** Whether the barrier is closed and no write is under way. */
  isDrained(regionId: number): boolean {
    const barrier = this.regions.get(regionId);
    return barrier?.held !== undefined && barrier.inFlight === 0;
  }

  /** Calls `submit` when the region's barrier, which is closed, opens. */
  hold(regionId: number, submit: () => void): void {
    const held = this.regions.get(regionId)?.held;
    assert(held !== undefined, "writes wait at a closed barrier");
    held.push(submit);
  }

  begin(regionId: number): void {
    this.barrier(regionId).inFlight++;
  }

  end(regionId: number): void {
    const barrier = this.regions.get(regionId);
    assert(barrier !== undefined && barrier.inFlight > 0, "a write that ends has begun");
    barrier.inFlight--;
    if (barrier.inFlight > 0) return;
    barrier.onDrained?.();
    this.forgetIdle(regionId, barrier);
  }

  /** Closes a region's barrier; resolves when no write is under way. One closer at a time. */
  async close(regionId: number): Promise<void> {
    const barrier = this.barrier(regionId);
    assert(barrier.held === undefined, "a barrier is closed once");
    barrier.held = [];
    if (barrier.inFlight === 0) return;
    await new Promise<void>((resolve) => {
      barrier.onDrained = resolve;
    });
    barrier.onDrained = undefined;
  }

  /** Opens the barrier: what waited is submitted, in order, before this returns. */
  open(regionId: number): void {
    const barrier = this.regions.get(regionId);
    assert(barrier?.held !== undefined, "only a closed barrier opens");
    const { held } = barrier;
    barrier.held = undefined;
    for (const submit of held) submit();
    this.forgetIdle(regionId, barrier);
  }

  private barrier(regionId: number): WriteBarrier {
    let barrier = this.regions.get(regionId);
    if (barrier === undefined) {
      barrier = { inFlight: 0, held: undefined, onDrained: undefined };
      this.regions.set(regionId, barrier);
    }
    return barrier;
  }

  private forgetIdle(regionId: number, barrier: WriteBarrier): void {
    if (barrier.inFlight === 0 && barrier.held === undefined) this.regions.delete(regionId);
  }
}
