/**
 * The sizes that a leader reports before its region has had a check. A report never waits for a sample,
 * because clients find the leader by it. Samples that need the disk run one at a time as a job: after a
 * start, all regions want one at once.
 */

import { MIB, TikvError } from "../../../base/index.js";
import { type DiskReads, LATER, type Snapshot } from "../../../engine/index.js";
import { dataRange } from "../../../format/codec/index.js";
import type { Region } from "../../../format/region/index.js";
import type { JobScheduler } from "../../jobs/index.js";
import { type Approximate, SAMPLE, type Sample, samplesOf } from "../split/approximate.js";
import type { SplitController } from "../split/controller.js";
import { estimateBy, type FileSizes, sizeInFiles } from "../workers/file_sizes.js";

/** PD merges no region of this size by default, so its number of keys can wait for the split check's sample. */
const UNSAMPLED_BYTES_MIN = 64 * MIB;

export interface ReportedSizesDeps {
  readonly engine: FileSizes;
  readonly diskReads: Pick<DiskReads, "run">;
  readonly scheduler: Pick<JobScheduler, "schedule">;
  /** Called when a region's sample has come, and its last report is out of date. */
  onMeasured(regionId: number): void;
}

interface Measured {
  readonly region: Region;
  readonly split: SplitController;
}

/** A report goes out even if the samples cannot be read. The split check reports that. */
function readableSamples(snapshot: Snapshot, region: Region): Sample[] | undefined {
  try {
    return samplesOf(snapshot, region);
  } catch (error) {
    if (error instanceof TikvError) return undefined;
    throw error;
  }
}

export class ReportedSizes {
  /** The sample of the first one is under way. */
  private readonly waiting = new Set<Measured>();

  constructor(private readonly deps: ReportedSizesDeps) {}

  /** Gives a region a size if it has none: PD would take it for empty and merge it. */
  prepare(peer: Measured, done: () => void): void {
    const { region, split } = peer;
    if (split.isKnown || this.waiting.has(peer)) {
      done();
      return;
    }
    sizeInFiles(this.deps.engine, dataRange(region.startKey, region.endKey), (sizeBytes) => {
      if (sizeBytes >= UNSAMPLED_BYTES_MIN) split.onEstimated({ sizeBytes, keys: 0 });
      else if (this.waiting.size === 0 && this.sample(peer, done)) return;
      else {
        split.raiseTo(sizeBytes);
        this.waiting.add(peer);
      }
      done();
    });
  }

  /** Returns false if the sample waits for the disk; `finish` then follows in place of `done`. */
  private sample(peer: Measured, done: () => void): boolean {
    const { region, split } = peer;
    const use = (samples: Sample[] | undefined, next: () => void): void => {
      const take = (estimate: Approximate): void => {
        split.onEstimated(estimate);
        next();
      };
      const { engine } = this.deps;
      if (samples !== undefined) estimateBy(engine, samples, take);
      else sizeInFiles(engine, dataRange(region.startKey, region.endKey), (sizeBytes) => take({ sizeBytes, keys: 0 }));
    };
    const found = this.deps.diskReads.run({
      read: (snapshot) => readableSamples(snapshot, region),
      ahead: SAMPLE.items + 1,
      later: (result) => use(result(), () => this.finish(peer)),
    });
    if (found !== LATER) use(found, done);
    return found !== LATER;
  }

  private finish(peer: Measured): void {
    this.waiting.delete(peer);
    this.deps.onMeasured(peer.region.id);
    const [next] = this.waiting;
    if (next === undefined) return;
    this.deps.scheduler.schedule("split_check", () => {
      if (next.split.isKnown) this.finish(next);
      else this.sample(next, () => this.finish(next));
    });
  }
}
