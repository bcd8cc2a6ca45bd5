/**
 * Sends writes that are atomic across Regions to raftstore. The engine runs one write at a time, so those that arrive
 * meanwhile wait here, and then share the entries of their Regions. The write quota bounds them. Hot path.
 */
import { err, MIB } from "../../../base/index.js";
import { STALE } from "../../../format/region/index.js";
import type { RegionRouter, WriteCommand } from "../../raftstore/index.js";

/** Further writes wait for the next round. */
const ROUND_BYTES_MAX = 8 * MIB;

export class JointWrites {
  private readonly waiting: (readonly WriteCommand[])[] = [];
  /** The parts that are sent and not answered. */
  private running = 0;
  private isScheduled = false;

  constructor(private readonly router: RegionRouter) {}

  /** Each command must call `onAnswered` from its `done`. */
  add(commands: readonly WriteCommand[]): void {
    this.waiting.push(commands);
    this.schedule();
  }

  onAnswered(): void {
    this.running--;
    this.schedule();
  }

  private schedule(): void {
    if (this.isScheduled || this.running > 0 || this.waiting.length === 0) return;
    this.isScheduled = true;
    void Promise.resolve().then(() => this.send());
  }

  private send(): void {
    let count = 0;
    for (let bytes = 0; count < this.waiting.length && bytes < ROUND_BYTES_MAX; count++) {
      for (const { data } of this.waiting[count] ?? []) {
        bytes += data.length;
        this.running++;
      }
    }
    this.isScheduled = false;
    const lists = this.waiting.splice(0, count);
    if (this.router.sendJointly?.(lists) === "sent") return;
    for (const { done } of lists.flat()) done(err(STALE));
  }
}
