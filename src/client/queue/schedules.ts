/**
 * The stored schedules of a queue. Each names its next time. The transaction that adds the job for that time also
 * advances it, so a time gets one job however many processes try.
 */
import { equalBytes } from "../../base/index.js";
import { invalidArgument } from "../errors.js";
import type { Transaction } from "../txn/transaction.js";
import { nextTime, type Times } from "./cron.js";
import { JobFinder } from "./finder.js";
import type { Jobs } from "./jobs.js";
import { decodeSchedule, encodeSchedule, isPausedAt, lastPartOf, msOf, type StoredSchedule } from "./layout.js";
import { countIn, firstIn, leasesIn, namedValue, valueIn } from "./sections.js";

/** The limit for one queue. Each of its workers keeps the times of all schedules in memory. */
const SCHEDULES_MAX = 1000;
/** How often a schedule that is due checks whether the pause of its queue has ended. */
const PAUSED_CHECK_MS = 1000;

export class Schedules {
  readonly #jobs: Jobs;
  readonly #txn: Transaction;
  readonly #nowMs: number;

  constructor(jobs: Jobs, txn: Transaction) {
    this.#jobs = jobs;
    this.#txn = txn;
    this.#nowMs = msOf(txn.startTs);
  }

  /**
   * Creates or updates a schedule. An occurrence that is already due and has no job yet still gets one. Throws
   * InvalidArgument.
   */
  async declare(
    name: string,
    times: Times & Pick<StoredSchedule, "key" | "priority">,
    bytes: Uint8Array,
  ): Promise<void> {
    const comingMs = nextTime(times, this.#nowMs);
    const key = this.#keyOf(name);
    const stored = await namedValue(this.#txn, key);
    if (stored === undefined) await this.#checkNew(times, comingMs);
    const owedMs = (stored && decodeSchedule(stored).nextMs) ?? Infinity;
    const nextMs = owedMs <= this.#nowMs ? owedMs : comingMs;
    const value = encodeSchedule({ ...times, nextMs, bytes });
    if (stored === undefined || !equalBytes(stored, value)) await this.#txn.put(key, value);
  }

  async remove(name: string): Promise<boolean> {
    const exists = (await valueIn(this.#txn, this.#jobs.layout.schedules, this.#keyOf(name))) !== undefined;
    if (exists) await this.#txn.delete(this.#keyOf(name));
    return exists;
  }

  async all(): Promise<(StoredSchedule & { readonly name: string })[]> {
    const pairs = await firstIn(this.#txn, this.#jobs.layout.schedules, Infinity);
    return pairs.map(({ key, value }) => ({ name: lastPartOf(key), ...decodeSchedule(value) }));
  }

  /** Adds one job if any occurrences are due, however many. Returns when to call it again. Throws InvalidArgument. */
  async fire(name: string): Promise<number | undefined> {
    const stored = await valueIn(this.#txn, this.#jobs.layout.schedules, this.#keyOf(name));
    const schedule = stored && decodeSchedule(stored);
    const scheduledMs = schedule?.nextMs;
    if (schedule === undefined || scheduledMs === undefined || scheduledMs > this.#nowMs) return scheduledMs;
    if (isPausedAt(await leasesIn(this.#txn, this.#jobs.layout), this.#nowMs)) return this.#nowMs + PAUSED_CHECK_MS;
    const nextMs = nextTime(schedule, this.#nowMs);
    const { bytes, key, priority } = schedule;
    const job = {
      id: this.#jobs.newId(this.#txn, priority),
      attempts: 0,
      key,
      priority,
      schedule: name,
      scheduledMs,
      bytes,
    };
    const isTaken = key !== undefined && (await new JobFinder(this.#jobs, this.#txn).holderOf(key));
    if (!isTaken) await this.#jobs.enqueue(this.#txn, job, this.#nowMs);
    await this.#txn.put(this.#keyOf(name), encodeSchedule({ ...schedule, nextMs }));
    return nextMs;
  }

  #keyOf(name: string): Uint8Array {
    return this.#jobs.layout.key("job-schedule", name);
  }

  async #checkNew({ cron }: Times, comingMs: number | undefined): Promise<void> {
    if (comingMs === undefined) throw invalidArgument(`cron: ${JSON.stringify(cron)} matches no future time`);
    if ((await countIn(this.#txn, this.#jobs.layout.schedules, SCHEDULES_MAX)) < SCHEDULES_MAX) return;
    const advice = "let one schedule add the jobs of many, or add each job with the at option";
    throw invalidArgument(`the queue already has ${SCHEDULES_MAX} schedules; ${advice}`);
  }
}
