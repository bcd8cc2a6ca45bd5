/**
 * Decides whether the new writes of a leader with followers wait for its previous entry, and then share
 * the next one. An entry costs each replica about the same whether it has one write or fifty. Pure.
 *
 * Writes wait for the leader's own log write, because the engine runs one write at a time. If the followers
 * are near, they wait until the entry is applied: a further log write would only stand in the way of that.
 * Far followers need many entries under way.
 * Source: tikv raftstore.cmd-batch-concurrent-ready-max-count.
 */

/** Followers are near if a commit takes at most so many log writes: up to there, waiting adds no latency. */
const NEAR_WRITES = 2;
/** What a commit may take besides. It adds half of that to a write that waits, and saves rounds. */
const NEAR_SLACK_MS = 1;
/** No write waits for an entry that is older than so many commits of near followers. */
const PATIENCE = 2;
const NEW_SAMPLE_WEIGHT = 1 / 8;

/** The mean time in which entries reach a stage. It times one entry at a time. */
class StageTime {
  /** 0 while it is unknown. */
  meanMs = 0;
  private index = 0;
  private sinceMs = 0;

  onProposed(index: number, nowMs: number): void {
    if (this.index !== 0) return;
    this.index = index;
    this.sinceMs = nowMs;
  }

  onReached(index: number, nowMs: number): void {
    if (this.index === 0 || index < this.index) return;
    this.index = 0;
    const weight = this.meanMs === 0 ? 1 : NEW_SAMPLE_WEIGHT;
    this.meanMs += weight * (nowMs - this.sinceMs - this.meanMs);
  }
}

/** How far a leader's log has got. */
export interface LogProgress {
  readonly persisted: number;
  readonly committed: number;
}

/** Lasts for one leadership. */
export class WritePace {
  private readonly persist = new StageTime();
  private readonly commit = new StageTime();
  private newestIndex = 0;
  private newestMs = 0;

  onProposed(index: number, nowMs: number): void {
    this.newestIndex = index;
    this.newestMs = nowMs;
    this.persist.onProposed(index, nowMs);
    this.commit.onProposed(index, nowMs);
  }

  /** Call it in each poll, after the messages. */
  observe({ committed, persisted }: LogProgress, nowMs: number): void {
    this.persist.onReached(persisted, nowMs);
    this.commit.onReached(committed, nowMs);
  }

  /** Each event that ends a wait polls the peer; if none comes, its next tick does. */
  holds({ persisted }: LogProgress, applied: number, nowMs: number): boolean {
    const { commit, newestIndex, persist } = this;
    if (persist.meanMs === 0) return false;
    const nearMs = NEAR_WRITES * persist.meanMs + NEAR_SLACK_MS;
    if (nowMs - this.newestMs > PATIENCE * nearMs) return false;
    const isNear = commit.meanMs > 0 && commit.meanMs <= nearMs;
    return (isNear ? applied : persisted) < newestIndex;
  }
}
