/** Runs several workloads on one cluster. */
import type { RunUntil, Workload, WorkloadCounts } from "./workload.js";

export class Together implements Workload {
  constructor(private readonly parts: readonly Workload[]) {}

  get clients(): number {
    return this.sum((part) => part.clients);
  }

  get isIdle(): boolean {
    return this.parts.every((part) => part.isIdle);
  }

  start(): void {
    for (const part of this.parts) part.start();
  }

  stop(): void {
    for (const part of this.parts) part.stop();
  }

  async readEverything(runUntil: RunUntil): Promise<void> {
    for (const part of this.parts) await part.readEverything(runUntil);
  }

  check(): void {
    for (const part of this.parts) part.check();
  }

  checkAfterLoss(): void {
    for (const part of this.parts) part.checkAfterLoss?.();
  }

  counts(): WorkloadCounts {
    const all = (name: Exclude<keyof WorkloadCounts, "feed">): number => this.sum((part) => part.counts()[name]);
    const feed = this.parts.map((part) => part.counts().feed).find((counts) => counts !== undefined);
    return {
      ...(feed && { feed }),
      acknowledged: all("acknowledged"),
      acknowledgedHottest: all("acknowledgedHottest"),
      open: all("open"),
      staleReads: all("staleReads"),
    };
  }

  private sum(of: (part: Workload) => number): number {
    return this.parts.reduce((sum, part) => sum + of(part), 0);
  }
}
