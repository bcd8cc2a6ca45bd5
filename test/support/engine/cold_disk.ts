/** Makes the snapshots of an engine in memory miss as those of a binding on disk do (src/engine/cold). */
import type { Prng, TikvError } from "../../../src/base/index.js";
import { ARENA_UNKNOWN, UNKNOWN } from "../../../src/engine/arena_get.js";
import { cfKey, cfOfPrefix } from "../../../src/engine/cf.js";
import { type Asked, type DiskSnapshot, Fetcher } from "../../../src/engine/cold/fetcher.js";
import {
  AnswerWriter,
  decodeAnswers,
  type JobAnswers,
  type Need,
} from "../../../src/engine/cold/need.js";
import { ColdSnapshot } from "../../../src/engine/cold/snapshot.js";
import type { CfName, Engine, PointReads, Snapshot } from "../../../src/engine/index.js";

export interface ColdDiskOptions {
  readonly prng: Prng;
  /** The share of point reads that memory answers, drawn anew each time. 0 is the npm binding. */
  readonly hitPercent: number;
  /** Whether a fetch may bring fewer entries than it was asked for, so that scans miss anywhere. */
  readonly cutsShort: boolean;
  /** Resolves when the disk answers a job. */
  readonly delay: () => Promise<unknown>;
}

function serve(snapshot: Snapshot, need: Need, answers: AnswerWriter): void {
  const reverse = need.kind === "reverse";
  const [start, end] = reverse ? [need.bound, need.key] : [need.key, need.bound];
  const cf = cfOfPrefix(start[0]) as CfName;
  const [lower, upper] = [start.subarray(1), end.subarray(1)];
  if (need.kind === "point") {
    answers.value(snapshot.get(cf, lower));
    return;
  }
  const iter = snapshot.iterate(cf, { lower, upper, skipMax: need.skipMax || undefined });
  try {
    let { bytes, items } = need;
    for (
      reverse ? iter.seekToLast() : iter.seekToFirst();
      iter.valid;
      reverse ? iter.prev() : iter.next()
    ) {
      const [key, value] = [cfKey(cf, iter.key()), iter.value()];
      answers.entry(key, value);
      bytes -= key.length + value.length;
      if (--items <= 0 || bytes <= 0) break;
    }
    answers.end(!iter.valid);
  } finally {
    iter.close();
  }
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
        for (let i = 0; i < result.done; i++)
          if (!hits()) rows.setUint32(8 * i + 4, ARENA_UNKNOWN, true);
        return result;
      },
    };
  }

  private async read(job: readonly Asked<DiskSnapshot>[]): Promise<JobAnswers> {
    const { cutsShort, delay, prng } = this.options;
    await delay();
    const answers = new AnswerWriter();
    this.isFetching = true;
    for (const { need, order } of job) {
      const items = cutsShort ? Math.min(need.items, prng.pick([1, 3, 40, 700])) : need.items;
      try {
        serve(order.source, { ...need, items }, answers);
      } catch (error) {
        const { code = "", message } = error as TikvError;
        answers.fail({ code, message });
      }
    }
    this.isFetching = false;
    const bytes = answers.finish(1);
    this.counts.needs += job.length;
    this.counts.bytes += bytes.length;
    return decodeAnswers(bytes);
  }
}
