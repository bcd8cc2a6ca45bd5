/**
 * Sends the needs of snapshots (../cold) to the worker. The binding reads only the newest state in its
 * thread pool, many keys at a time; a pin seeks one key after the other, on the worker itself. So a need
 * reads the newest state, and the answer counts if no write since its snapshot touches what it covers.
 * Otherwise the pin answers.
 */
import { equalBytes, nextKey } from "../../base/index.js";
import type { Asked, DiskPort } from "../cold/fetcher.js";
import { answersOf } from "../cold/job.js";
import { encodeNeeds, type Found, type JobAnswers, rangeOf } from "../cold/need.js";
import type { RecentWrite } from "../cold/recent_writes.js";
import type { RocksdbBridge } from "./bridge.js";
import { MARKER_KEY } from "./markers.js";
import { PIN_NONE, READ_THREADS } from "./protocol.js";
import type { RocksdbSnapshot } from "./snapshot.js";

type Job = readonly Asked<RocksdbSnapshot>[];

export class FetchPort implements DiskPort<RocksdbSnapshot> {
  readonly jobsMax = READ_THREADS;
  /** An iterator takes three trips to the pool, while all gets of a job share one. */
  readonly getsMax = 16;

  constructor(
    private readonly bridge: RocksdbBridge,
    private readonly writesAfter: (state: number) => readonly RecentWrite[] | undefined,
  ) {}

  async read(job: Job): Promise<JobAnswers> {
    const pinned = new Set(job.filter((asked) => this.isChanged(asked)));
    const answers = await this.ask(job, (asked) => pinned.has(asked));
    const { found } = answers;
    const changed = job.filter((asked, i) => !pinned.has(asked) && this.isChanged(asked, found[i]));
    if (changed.length === 0) return answers;
    const again = await this.ask(changed, () => true);
    changed.forEach((asked, i) => {
      found[job.indexOf(asked)] = again.found[i] as Found | Error;
    });
    return answers;
  }

  private async ask(job: Job, isPinned: (asked: Job[number]) => boolean): Promise<JobAnswers> {
    const needs = encodeNeeds(job, (asked) => (isPinned(asked) ? asked.order.source.openPin() : PIN_NONE));
    return answersOf(job, await this.bridge.fetch(needs));
  }

  /** Returns whether the newest state may differ from the snapshot: in what was found, or else at the key. */
  private isChanged({ need, order }: Job[number], found?: Found | Error): boolean {
    const writes = this.writesAfter(order.state);
    if (writes === undefined || equalBytes(need.key, MARKER_KEY)) return true;
    if (writes.length === 0 || found instanceof Error) return false;
    const range = found === undefined ? { start: need.key, end: nextKey(need.key) } : rangeOf(need, found);
    const value = found?.value && { start: found.value.key, end: nextKey(found.value.key) };
    return writes.some((write) => write.touches(range) || (value && write.touches(value)));
  }
}
