/**
 * What a store that is about to stop learns from the others: which of them stay, and for which regions they
 * keep up with the leader. Both the asking and the answering side. Not here: what follows (handover.ts).
 */
import type { Clock } from "../../../base/index.js";
import type { ReadDelegate, RegionRouter, Store } from "../../raftstore/index.js";
import { type LeaderInfo, leaderInfoOf } from "../resolved_ts/leaders.js";

/** The regions for which a store keeps up; "away" if it does not run or is stopping too. */
export type SuccessorAnswer = readonly number[] | "away" | "silent";

/** Each question names the term and the applied index that the replica there should have reached. */
export type AskSuccessor = (storeId: number, regions: readonly LeaderInfo[]) => Promise<SuccessorAnswer>;

/** Entries that a replica may have left to apply and count as caught up: under load it always has some. */
export const APPLY_LAG_MAX = 128;
/** Pause before a store that is away is asked again. */
const AWAY_PAUSE_MS = 500;
/**
 * Unanswered questions in a row after which a store without beats counts as frozen. One that has just come back
 * looks the same while it starts its regions, and giving it up would take their majority.
 */
const SILENCES_MAX = 3;

/** Answers a store that is about to stop. */
export function answerLeaver(
  regions: readonly LeaderInfo[],
  router: Pick<RegionRouter, "delegate" | "isLeaving">,
): number[] | "away" {
  if (router.isLeaving === true) return "away";
  const keepsUp = ({ readState, regionId, term }: LeaderInfo): boolean => {
    const peer = router.delegate(regionId);
    // After a restart, a replica knows no leader until one has reached it.
    if (peer?.leader === undefined || !peer.dataReady) return false;
    return peer.term >= term && peer.applied >= readState.appliedIndex;
  };
  return regions.filter(keepsUp).map(({ regionId }) => regionId);
}

export interface SuccessorDeps {
  readonly ask: AskSuccessor;
  readonly clock: Clock;
  readonly store: Pick<Store, "liveness">;
}

/** One other store. It has one question at a time, so a silent one holds up no other. */
export class Successor {
  /** Leaderships that it was given. */
  given = 0;
  /** Whether a leadership has waited for it in vain. */
  isLate = false;
  private isAway = false;
  private silences = 0;
  private nextQuestionMs = 0;
  /** The term in which it was seen to keep up, by region. */
  private readonly terms = new Map<number, bigint>();

  constructor(
    private readonly storeId: number,
    private readonly deps: SuccessorDeps,
  ) {}

  /** True also until its first answer. */
  get stays(): boolean {
    return !this.isAway;
  }

  keepsUp({ regionId, term }: ReadDelegate): boolean {
    return this.stays && this.terms.get(regionId) === term;
  }

  /** Asks whether it stays, and about those of the regions that it has not confirmed yet. */
  async inquire(peers: readonly ReadDelegate[]): Promise<void> {
    const { ask, clock, store } = this.deps;
    if (clock.monotonicMs() < this.nextQuestionMs) return;
    this.nextQuestionMs = Number.POSITIVE_INFINITY;
    const questions = peers
      .filter(({ region }) => region.peers.some(({ storeId }) => storeId === this.storeId))
      .filter((peer) => !this.keepsUp(peer))
      .map((peer) => {
        const appliedIndex = Math.max(0, peer.applied - APPLY_LAG_MAX);
        return leaderInfoOf(peer, peer.leader?.id ?? 0, { appliedIndex, safeTs: 0n });
      });
    const answer = await ask(this.storeId, questions);
    this.silences = answer === "silent" ? this.silences + 1 : 0;
    const isFrozen = this.silences >= SILENCES_MAX && !store.liveness.isAlive(this.storeId);
    this.isAway = answer === "away" || isFrozen;
    this.nextQuestionMs = this.isAway ? clock.monotonicMs() + AWAY_PAUSE_MS : 0;
    if (this.isAway) this.terms.clear();
    const confirmed = new Set(typeof answer === "string" ? [] : answer);
    for (const { regionId, term } of questions) {
      if (confirmed.has(regionId)) this.terms.set(regionId, term);
    }
  }
}
