/**
 * The sizes that a leader reports before its region has had a check. A report never waits for a sample,
 * because clients find the leader by it. Samples that need the disk run one at a time as a job: after a
 * start or a split, all regions want one at once.
 */
import type { Engine } from "../../engine/index.js";
import type { JobScheduler } from "../../pace/index.js";
import type { Region } from "../../region/index.js";
import { type DiskReads, LATER } from "../log/disk_reads.js";
import { type Approximate, reportedSize, SAMPLE, sizeInFiles } from "../split/approximate.js";
import type { SplitController } from "../split/controller.js";

export interface ReportedSizesDeps {
  readonly engine: Engine;
  readonly diskReads: Pick<DiskReads, "run">;
  readonly scheduler: Pick<JobScheduler, "schedule">;
  /** Called when a region's sample has come, and its last report is out of date. */
  onMeasured(regionId: number): void;
}

interface Measured {
  readonly region: Region;
  readonly split: SplitController;
}

export class ReportedSizes {
  /** The sample of the first one is under way. */
  private readonly waiting = new Set<Measured>();

  constructor(private readonly deps: ReportedSizesDeps) {}

  of(peer: Measured): Approximate {
    const { region, split } = peer;
    if (split.isKnown || (this.waiting.size === 0 && this.sample(peer))) return split.counted;
    this.waiting.add(peer);
    // Without any size, PD would take the region for empty and merge it.
    const { keys, sizeBytes } = split.counted;
    return { keys, sizeBytes: Math.max(sizeBytes, sizeInFiles(this.deps.engine, region)) };
  }

  /** Returns false if the sample waits for the disk. */
  private sample(peer: Measured): boolean {
    const { region, split } = peer;
    const { diskReads, engine } = this.deps;
    const found = diskReads.run({
      read: (snapshot) => reportedSize(engine, snapshot, region),
      ahead: SAMPLE.items + 1,
      later: (result) => {
        split.sizes(result);
        this.finish(peer);
      },
    });
    if (found !== LATER) split.sizes(() => found);
    return found !== LATER;
  }

  private finish(peer: Measured): void {
    this.waiting.delete(peer);
    this.deps.onMeasured(peer.region.id);
    const [next] = this.waiting;
    if (next === undefined) return;
    this.deps.scheduler.schedule("split_check", () => {
      if (next.split.isKnown || this.sample(next)) this.finish(next);
    });
  }
}
