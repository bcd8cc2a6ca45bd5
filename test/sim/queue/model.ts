/** What the users of a queue have seen, and the laws that it must obey. It knows nothing of the stored layout. */
import type { QueueCounts } from "../../../src/client/index.js";
import { CheckFailed } from "../cluster/view.js";

export const ATTEMPTS = 4;

export interface Task {
  readonly number: number;
  /**
   * "once" finishes in its own transaction, "flaky" throws at first, "bad" always, "fatal" for good, and "poison"
   * kills its worker. A "tick" comes from the schedule.
   */
  readonly kind: "plain" | "once" | "flaky" | "bad" | "fatal" | "poison" | "tick";
  readonly key?: string;
  readonly priority?: number;
}

export interface Run {
  readonly id: string;
  readonly number: number;
  readonly attempt: number;
  /** By the time of the cluster's timestamps. */
  readonly atMs: number;
  /** Whether its worker has stopped waiting for it. Then it need not count. */
  readonly isRecalled: () => boolean;
}

/** The store once the queue has come to rest. */
export interface Final {
  /** The tasks whose transactions have committed, by a key that those wrote beside the job. */
  readonly added: ReadonlySet<number>;
  /** Those that a commit has cancelled, and those whose key it has given to another. The latter may have run on. */
  readonly cancelled: ReadonlySet<number>;
  readonly replaced: ReadonlySet<number>;
  /** A task's number for each transaction that has finished it. */
  readonly effects: readonly number[];
  /** Attempts by the number of the task. */
  readonly failed: ReadonlyMap<number, number>;
  readonly counts: QueueCounts;
  readonly failedTicks: number;
}

export class QueueModel {
  readonly tasks: Task[] = [];
  /** By the number of the task. */
  readonly notBeforeMs = new Map<number, number>();
  readonly runs: Run[] = [];
  /** The tasks that were added outside transactions: the ids of their jobs, and those whose fate nobody knows. */
  readonly alone = new Map<number, string>();
  readonly doubtful = new Set<number>();
  private readonly ids = new Map<string, Task>();
  /** The id of the job for each time of the schedule. */
  private readonly ticks = new Map<number, string>();
  /** For each task, a timestamp by which it was known to have ended for good. */
  private readonly endedTs = new Map<number, bigint>();
  readonly succeeded = new Set<number>();
  readonly seen = {
    adds: 0,
    kills: 0,
    pauses: 0,
    lost: 0,
    closes: 0,
    joined: 0,
    cancels: 0,
    ticks: 0,
  };
  /** Errors that nothing explains. */
  readonly problems: unknown[] = [];
  final: Final | undefined;

  /** Returns the task that has the id which an add in a transaction of `startTs` has returned. */
  onAdd(task: Task, id: string, startTs: bigint): Task {
    const holder = this.ids.get(id) ?? task;
    this.ids.set(id, holder);
    if (holder !== task) this.seen.joined++;
    if (holder.key !== task.key || (this.endedTs.get(holder.number) ?? startTs) < startTs)
      this.fail("only a living job has a key", `job ${holder.number} has kept ${task.number} from ${task.key}`);
    return holder;
  }

  onEnd(number: number, ts: bigint): void {
    this.endedTs.set(number, ts);
  }

  /** Takes the keys of jobs that have all waited at one moment. */
  onListed(keys: readonly (string | undefined)[]): void {
    const given = keys.filter((key) => key !== undefined);
    if (new Set(given).size < given.length) this.fail("a key has one job", `${given}`);
  }

  onStart({ number, priority }: Task, given: number | undefined): void {
    if (given !== priority) this.fail("a job keeps its priority", `job ${number} has ${given}, not ${priority}`);
  }

  onTick(id: string, dueMs: number, nowMs: number): void {
    if (dueMs > nowMs) this.fail("no job is early", `the tick of ${dueMs} at ${nowMs}`);
    if ((this.ticks.get(dueMs) ?? id) !== id) this.fail("a time has one job", `${dueMs}`);
    this.seen.ticks = this.ticks.set(dueMs, id).size;
  }

  private fail(law: string, text: string): void {
    this.problems.push(new CheckFailed(law, text));
  }

  check(): void {
    if (this.problems.length > 0) throw this.problems[0];
    const { added, cancelled, counts, effects, failed, failedTicks, replaced } = this.final as Final;
    if (counts.failed !== failed.size + failedTicks)
      throw new CheckFailed("jobs are counted", `${counts.failed} of ${failed.size} failed`);
    for (const { kind, number } of this.tasks) {
      const runs = this.runs.filter((run) => run.number === number);
      const attempts = runs.flatMap(({ attempt, isRecalled }) => (isRecalled() ? [] : [attempt]));
      const notBeforeMs = this.notBeforeMs.get(number) ?? 0;
      const isGone = cancelled.has(number) || replaced.has(number);
      const hasFailed = kind === "fatal" ? failed.has(number) : failed.get(number) === ATTEMPTS;
      const written = effects.filter((effect) => effect === number).length;
      const isDone = kind === "once" ? written > 0 : this.succeeded.has(number);
      const id = this.alone.get(number);
      const isAdded = added.has(number) || id !== undefined;
      const laws = {
        "jobs exist only if committed":
          isAdded || this.doubtful.has(number) || (runs.length === 0 && !failed.has(number)),
        "no job is lost": !isAdded || isDone || isGone || hasFailed,
        "a job is finished once": written + Number(failed.has(number)) + Number(cancelled.has(number)) <= 1,
        "an attempt runs once": new Set(attempts).size === attempts.length,
        "an add gives the id of its job": id === undefined || runs.every((run) => run.id === id),
        "attempts are bounded": attempts.every((attempt) => attempt <= ATTEMPTS),
        "no job is early": runs.every(({ atMs }) => atMs >= notBeforeMs),
      };
      for (const [law, holds] of Object.entries(laws)) {
        if (!holds) throw new CheckFailed(law, `${kind} job ${number}: attempts [${attempts}], ${written} effects`);
      }
    }
  }
}
