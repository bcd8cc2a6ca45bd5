/** Counts and lists the jobs of a queue by their state. */
import { JOB_ID } from "../records/recognize.js";
import type { Transaction } from "../txn/transaction.js";
import { JobFinder, type Located, located } from "./finder.js";
import type { Jobs } from "./jobs.js";
import { addedMsOf, lastPartOf, mayHavePriority, msOf, positionOf } from "./layout.js";
import { countIn, firstIn, leasesIn } from "./sections.js";
import type { JobState, QueueCounts } from "./types.js";

export class Listing {
  readonly #jobs: Jobs;
  readonly #txn: Transaction;
  readonly #nowMs: number;

  constructor(jobs: Jobs, txn: Transaction) {
    this.#jobs = jobs;
    this.#txn = txn;
    this.#nowMs = msOf(txn.startTs);
  }

  stateOf({ key, section }: Located): JobState {
    return section === "waiting" && this.#jobs.layout.dueMsOf(key) > this.#nowMs ? "delayed" : section;
  }

  async counts(limit: number): Promise<QueueCounts> {
    const [{ layout }, txn] = [this.#jobs, this.#txn];
    const waiting = await countIn(txn, layout.rangeOf("waiting", this.#nowMs), limit);
    const delayed = await countIn(txn, layout.rangeOf("delayed", this.#nowMs), limit);
    let active = 0;
    for (const lease of await leasesIn(txn, layout)) active += await txn.count(layout.claimsOf(lease));
    // With values, because a program may well keep records under [name, "failed", id].
    const failed = await countIn(txn, layout.failed, limit, false);
    return { waiting, delayed, active: Math.min(active, limit), failed };
  }

  /**
   * Returns the jobs after the one with the id `after`. Waiting jobs are ordered by priority and due time, delayed
   * jobs by due time, and others by id.
   */
  async page(state: JobState, after: string | undefined, limit: number): Promise<Located[]> {
    const [{ bookmarks, layout }, txn] = [this.#jobs, this.#txn];
    if (state === "active") {
      const active = await new JobFinder(this.#jobs, txn).active();
      const behind = active.filter(({ job }) => after === undefined || job.id > after);
      return behind.sort((a, b) => (a.job.id < b.job.id ? -1 : 1)).slice(0, limit);
    }
    if (state === "failed") {
      const pairs = await firstIn(txn, layout.failed, limit, {
        after: layout.key("failed", after ?? ""),
      });
      return pairs.map(({ key, value }) => located("failed", key, value, lastPartOf(key)));
    }
    const pairs = await firstIn(txn, layout.rangeOf(state, this.#nowMs), limit, {
      after: await this.#placeOf(after),
    });
    const page = pairs.map(({ key, value }) => located("waiting", key, value, lastPartOf(key)));
    for (const last of page.slice(-1)) bookmarks.set(last.job.id, last.key);
    return page;
  }

  /** For a job that no longer waits, returns a position at or before its former one, so that no job is skipped. */
  async #placeOf(id: string | undefined): Promise<Uint8Array | undefined> {
    if (id === undefined) return undefined;
    const { bookmarks, layout } = this.#jobs;
    const marked = bookmarks.get(id);
    if (marked !== undefined || !JOB_ID.test(id)) return marked;
    const found = await new JobFinder(this.#jobs, this.#txn).living(id);
    if (found?.section === "waiting") return found.key;
    return mayHavePriority(id) ? undefined : layout.key("waiting", positionOf(addedMsOf(id)), id);
  }
}
