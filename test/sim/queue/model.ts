/** What the users of a queue have seen, and the laws that it must obey. It knows nothing of the stored layout. */
import type { QueueCounts } from "../../../src/client/index.js";
import { CheckFailed } from "../cluster/view.js";

export const ATTEMPTS = 4;

export interface Task {
  readonly number: number;
  /** "once" finishes in its own transaction, "flaky" throws at first, "bad" always, and "poison" kills its worker. */
  readonly kind: "plain" | "once" | "flaky" | "bad" | "poison";
  /** By the time of the cluster's timestamps. */
  readonly notBeforeMs: number;
}

/** The store once the queue has come to rest. */
export interface Final {
  /** The tasks whose transactions have committed, by a key that those wrote beside the job. */
  readonly added: ReadonlySet<number>;
  /** A task's number for each transaction that has finished it. */
  readonly effects: readonly number[];
  /** Attempts by the number of the task. */
  readonly failed: ReadonlyMap<number, number>;
  readonly counts: QueueCounts;
}

export class QueueModel {
  readonly tasks: Task[] = [];
  readonly runs: { readonly number: number; readonly attempt: number; readonly atMs: number }[] =
    [];
  readonly succeeded = new Set<number>();
  readonly seen = { adds: 0, kills: 0, pauses: 0, lost: 0 };
  /** Errors that nothing explains. */
  readonly problems: unknown[] = [];
  final: Final | undefined;

  check(): void {
    if (this.problems.length > 0) throw this.problems[0];
    const { added, counts, effects, failed } = this.final as Final;
    if (counts.failed !== failed.size)
      throw new CheckFailed("jobs are counted", `${counts.failed} of ${failed.size} failed`);
    for (const { kind, notBeforeMs, number } of this.tasks) {
      const runs = this.runs.filter((run) => run.number === number);
      const attempts = runs.map(({ attempt }) => attempt);
      const written = effects.filter((effect) => effect === number).length;
      const isDone = kind === "once" ? written > 0 : this.succeeded.has(number);
      const laws = {
        "jobs exist only if committed":
          added.has(number) || (runs.length === 0 && !failed.has(number)),
        "no job is lost": !added.has(number) || isDone || failed.get(number) === ATTEMPTS,
        "a job is finished once": written + Number(failed.has(number)) <= 1,
        "an attempt runs once": new Set(attempts).size === attempts.length,
        "attempts are bounded": attempts.every((attempt) => attempt <= ATTEMPTS),
        "no job is early": runs.every(({ atMs }) => atMs >= notBeforeMs),
      };
      for (const [law, holds] of Object.entries(laws)) {
        if (!holds)
          throw new CheckFailed(
            law,
            `${kind} job ${number}: attempts [${attempts}], ${written} effects`,
          );
      }
    }
  }
}
