/** Makes the snapshots of an engine in memory miss as those of a binding on disk do (src/engine/cold). */
import type { Prng } from "../../../src/base/index.js";
import { ARENA_UNKNOWN, UNKNOWN } from "../../../src/engine/arena_get.js";
import { type Asked, type DiskSnapshot, Fetcher } from "../../../src/engine/cold/fetcher.js";
import type { JobAnswers } from "../../../src/engine/cold/need.js";
import { ColdSnapshot } from "../../../src/engine/cold/snapshot.js";
import type { Engine, PointReads, Snapshot } from "../../../src/engine/index.js";
import { answerJob } from "./jobs.js";

export interface ColdDiskOptions {
  readonly prng: Prng;
  /** The share of point reads that memory answers, drawn anew each time. 0 is the bundled engine. */
  readonly hitPercent: number;
  /** Whether a fetch may bring fewer entries than it was asked for, so that scans miss anywhere. */
  readonly cutsShort: boolean;
  /** Resolves when the disk answers a job. */
  readonly delay: () => Promise<unknown>;
}

export class ColdDisk {
  readonly fetcher: Fetcher<DiskSnapshot>;
  /** What was fetched, and the reads that have waited for the disk on the event loop. */
  readonly counts = { needs: 0, bytes: 0, blocking: 0 };
  private isFetching = false;

  constructor(
    private readonly inner: Engine,
    private readonly options: ColdDiskOptions,
  ) {
    const handles = {
      get snapshots(): number {
        return inner.stats().snapshotsOpen;
      },
    };
    const getsMax = options.hitPercent === 0 ? 8 : 0;
    this.fetcher = new Fetcher({ jobsMax: 3, getsMax, read: (job) => this.read(job) }, handles);
  }

  snapshot(): Snapshot {
    const plain = this.inner.snapshot();
    const onDisk = (): Snapshot => {
      if (!this.isFetching) this.counts.blocking++;
      return plain;
    };
    return new ColdSnapshot(this.fetcher, {
      peek: this.options.hitPercent > 0 ? this.peekInto(plain) : undefined,
      get: (cf, key) => onDisk().get(cf, key),
      multiGet: (cf, keys) => onDisk().multiGet(cf, keys),
      multiGetArena: (request) => onDisk().multiGetArena(request),
      iterate: (cf, options) => onDisk().iterate(cf, options),
      provenEmpty: (cf, start, end) => onDisk().provenEmpty(cf, start, end),
      close: () => plain.close(),
    });
  }

  private peekInto(plain: Snapshot): PointReads {
    const hits = (): boolean => this.options.prng.ratio(this.options.hitPercent, 100);
    const get: PointReads["get"] = (cf, key) => (hits() ? plain.get(cf, key) : UNKNOWN);
    return {
      get,
      multiGet: (cf, keys) => keys.map((key) => get(cf, key)),
      multiGetArena: (request) => {
        const result = plain.multiGetArena(request);
        const rows = new DataView(request.memory.buffer, request.valueTable);
        for (let i = 0; i < result.done; i++) if (!hits()) rows.setUint32(8 * i + 4, ARENA_UNKNOWN, true);
        return result;
      },
    };
  }

  private async read(job: readonly Asked<DiskSnapshot>[]): Promise<JobAnswers> {
    const { cutsShort, delay, prng } = this.options;
    await delay();
    this.isFetching = true;
    const answers = answerJob(
      job.map(({ need, order }) => ({ need, snapshot: order.source })),
      ({ items }) => (cutsShort ? Math.min(items, prng.pick([1, 3, 40, 700])) : items),
    );
    this.isFetching = false;
    this.counts.needs += job.length;
    this.counts.bytes += answers.bytes;
    return answers;
  }
}
