/** The laws of a lock, judged from what its users see. It knows nothing of leases or their times. */
import { CheckFailed } from "../cluster/view.js";

/** The time of one holder. */
export interface Tenure {
  readonly token: bigint;
  /** The newest timestamp of PD when lock() returned. */
  readonly fromTs: bigint;
  /** commit_ts of its guarded transactions. */
  readonly commits: bigint[];
  /** Whether it still believes that it holds the lock, with a clock that works. */
  readonly believes: () => boolean;
}

export class LockModel {
  readonly counts = { taken: 0, lost: 0, refused: 0, gaveUp: 0, restarts: 0, commits: 0, open: 0 };
  /** The first thing that has gone wrong in a client. */
  problem: unknown;
  private readonly tenures = new Map<string, Tenure[]>();

  onTaken(name: string, tenure: Tenure): void {
    const earlier = this.tenures.get(name) ?? [];
    const other = earlier.find(({ believes }) => believes());
    if (other !== undefined) {
      this.problem ??= new CheckFailed("one holder", `${name}: ${other.token} and ${tenure.token}`);
    }
    this.tenures.set(name, [...earlier, tenure]);
    this.counts.taken++;
  }

  /** A holder whose clock runs has given up before the store can tell it of its loss. */
  onLost({ message }: Error, hasClock: boolean): void {
    this.counts.lost++;
    if (hasClock && !message.includes("not renewed in time")) {
      this.problem ??= new CheckFailed("signal comes first", message);
    }
  }

  check(): void {
    if (this.problem !== undefined) throw this.problem;
    for (const [name, tenures] of this.tenures) {
      for (const [at, next] of tenures.slice(1).entries()) {
        const { commits, token } = tenures[at] as Tenure;
        const pair = `${name}: ${next.token} follows ${token}`;
        if (next.token <= token) throw new CheckFailed("tokens grow", pair);
        const late = commits.find((ts) => ts > next.fromTs);
        if (late) throw new CheckFailed("guard holds", `${pair}, which has committed at ${late}`);
      }
    }
  }
}
