/**
 * Pauses the queues to which an undo, an import or a restore writes, so that no job starts before the last
 * one is written. A pause is a lease of its queue (src/client/queue/README.md), so it expires if the command dies or
 * fails. Nothing is read.
 */
import { hash } from "node:crypto";
import { assert, latin1, MIB, RecentMap, ToolError } from "../../base/index.js";
import { poll, raiseAssertion, Serial, startTimer, type Timer } from "../../base/timers/index.js";
import { choicesEndMs, msOf, type PauseChange, pauseChange, queueRecordOf } from "../../client/internal.js";
import { decodeArrayKey, encodeArrayKey } from "../../format/codec/index.js";
import { ImportQueue } from "./import_queue.js";
import { startsWork } from "./jobs_last.js";
import { deletionOf, type KeyChange, type Writer } from "./sides.js";
import { PAGE_BYTES, SpillingList, SpillingPages } from "./spilling.js";

const LIFE_MS = 30_000;
/** Pauses last longer the more there are, which keeps the renewals below 1,500 a second. */
const LIFE_MS_PER_QUEUE = 2;
const RENEWALS_PER_LIFE = 3;
/** PD's time may stand still, as under a test clock. Then the notification of a pause has this long to end choices. */
const CHOICES_PACE = { pauseMs: 50, limitMs: 3000 };
const NAMES_MEMORY_BYTES = 4 * MIB;
/** A queue that has been forgotten is listed again, which only repeats its writes. */
const KNOWN_QUEUES_MAX = 4096;

export interface PausePlan {
  /** Identifies the command. When it is run again, it takes over the pauses that it has left. */
  readonly command: string;
  readonly writer: Writer<KeyChange>;
  readonly timestamp: () => Promise<bigint>;
  /** What to do if a pause has expired while the command ran. */
  readonly advice: string;
  readonly lifeMs?: number;
  /** The queues that were listed beforehand. */
  readonly queues?: QueueList;
}

export interface PausedOutcome<T> {
  readonly result: T;
  /** Set if a pause had expired before the work was complete. */
  readonly lapse?: ToolError | undefined;
}

export class QueueList {
  readonly names = new SpillingList(new SpillingPages(NAMES_MEMORY_BYTES / PAGE_BYTES, "queues"));
  private readonly known = new RecentMap<string, true>(KNOWN_QUEUES_MAX);

  /** Lists the queue of a transactional pair, if the pair is a job or a schedule. */
  add({ key, value }: Pick<KeyChange, "key" | "value">): void {
    const record = value && startsWork(key) ? queueRecordOf(key, value) : undefined;
    if (record === undefined) return;
    const name = encodeArrayKey(record.queue);
    if (this.known.get(latin1(name))) return;
    this.known.set(latin1(name), true);
    this.names.push(name);
  }
}

export class QueuePauses {
  private readonly stamp: string;
  private readonly queues: QueueList;
  private readonly names: SpillingList;
  private readonly serial = new Serial();
  /** The queues before this position in `names` are paused. */
  private pausedEnd = 0;
  /** When the first pause expires, by the cluster's clock. */
  private untilMs = Infinity;
  private hasLapsed = false;
  private renewal: Timer | undefined;
  private isOver = false;

  private constructor(private readonly plan: PausePlan) {
    this.stamp = `0${hash("sha256", plan.command).slice(0, 15)}`;
    this.queues = plan.queues ?? new QueueList();
    this.names = this.queues.names;
  }

  /** Runs `work`, and ends its pauses if it succeeds. The command reports a pause that had expired meanwhile. */
  static async outcomeOf<T>(plan: PausePlan, work: (pauses: QueuePauses) => Promise<T>): Promise<PausedOutcome<T>> {
    const pauses = new QueuePauses(plan);
    try {
      const result = await work(pauses).finally(() => pauses.stopRenewing());
      return { result, lapse: await pauses.end() };
    } finally {
      pauses.names.close();
    }
  }

  /** Lists the queue of a pair for begin(). */
  add(pair: Pick<KeyChange, "key" | "value">): void {
    this.queues.add(pair);
  }

  /** Pauses the listed queues. Their jobs and schedules may be written once it resolves. */
  async begin(): Promise<void> {
    const { end } = this.names;
    if (end === this.pausedEnd) return;
    // The earlier pauses might not outlast the writing of many more, so they are renewed first.
    const storedMs = await this.serial.run(() => this.store(end > 2 * this.pausedEnd ? 0 : this.pausedEnd, end));
    // A worker may have chosen a job before the pause, and would claim it as soon as its key is written again.
    const safeMs = choicesEndMs(storedMs);
    const isSafe = (nowMs: number): boolean => nowMs >= safeMs;
    await poll(CHOICES_PACE, () => this.nowMs(), isSafe);
  }

  private get lifeMs(): number {
    return (this.plan.lifeMs ?? LIFE_MS) + LIFE_MS_PER_QUEUE * this.names.count;
  }

  /** Stores the pauses of a part of `names`. Returns a time by which they were committed. */
  private async store(start: number, end: number): Promise<number> {
    const untilMs = (await this.nowMs()) + this.lifeMs;
    await this.write(start, end, untilMs);
    const storedMs = await this.nowMs();
    this.hasLapsed ||= storedMs >= this.untilMs;
    this.untilMs = start === 0 ? untilMs : Math.min(this.untilMs, untilMs);
    this.pausedEnd = end;
    if (start === 0) this.renewLater();
    return storedMs;
  }

  private renewLater(): void {
    this.renewal?.stop();
    if (this.isOver) return;
    const renew = (): Promise<unknown> =>
      this.store(0, this.pausedEnd).catch((error: unknown) => {
        raiseAssertion(error);
        // The command's own writes report an outage, and end() reports a pause that has expired.
        this.renewLater();
      });
    this.renewal = startTimer(() => void this.serial.run(renew), this.lifeMs / RENEWALS_PER_LIFE);
  }

  private stopRenewing(): Promise<unknown> {
    this.isOver = true;
    this.renewal?.stop();
    return this.serial.settled();
  }

  private async end(): Promise<ToolError | undefined> {
    if (this.pausedEnd === 0) return undefined;
    this.hasLapsed ||= (await this.nowMs()) >= this.untilMs;
    await this.write(0, this.pausedEnd, undefined);
    if (!this.hasLapsed) return undefined;
    const cause = "the pause of the queues expired because the command or the cluster stalled";
    return new ToolError(`${cause}, so jobs may have started before everything was written; ${this.plan.advice}`);
  }

  private async write(start: number, end: number, untilMs: number | undefined): Promise<void> {
    const { writer } = this.plan;
    const write = (changes: readonly PauseChange[]): Promise<void> =>
      writer.write(
        changes.flatMap(({ key, notification, value }) => [{ key, value, expiresTs: 0n }, deletionOf(notification)]),
      );
    const queue = new ImportQueue({ ...writer, write });
    for (const encoded of this.names.between(start, end)) {
      const name = decodeArrayKey(encoded);
      assert(name !== undefined, "the name of a queue is an array key");
      await queue.put(pauseChange(name, this.stamp, untilMs));
    }
    await queue.end();
  }

  private async nowMs(): Promise<number> {
    return msOf(await this.plan.timestamp());
  }
}
