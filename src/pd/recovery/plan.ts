/** Decides the next step of a recovery from a survey; README.md lists the steps. PURE. */
import { assert } from "../../base/index.js";
import { type KeySpan, spansOverlap, takeSpans } from "../../format/region/index.js";
import { furthest, type Group, isNeeded, type Replica, type Survey } from "./survey.js";

/** Where keys that no healthy region has come back from. */
export interface Rescue {
  /** Undefined: no replica has them. */
  readonly from: Replica | undefined;
  readonly spans: readonly KeySpan[];
}

export type Step =
  | { readonly kind: "freeze" | "commit" | "destroy"; readonly replicas: readonly Replica[] }
  | { readonly kind: "rescue"; readonly rescues: readonly Rescue[] }
  | { readonly kind: "done" };

/** Gives each unserved key to the newest replica that has it. */
export function rescuesOf({ lost, unserved }: Survey): Rescue[] {
  const left = [...unserved];
  // Replicas that have missed a split still have the keys of regions that are gone.
  const candidates = lost.flatMap((group) => [furthest(group), ...group]);
  const rescues = candidates
    .sort((a, b) => b.region.version - a.region.version)
    .map((from): Rescue => ({ from, spans: takeSpans(left, from.region) }));
  return [...rescues, { from: undefined, spans: left }].filter(({ spans }) => spans.length > 0);
}

/** A log that ends in the term of the newest is a prefix of it; others may have entries that lost. */
function committable(group: Group): Replica[] {
  return group.filter(({ canCommit, lastTerm }) => canCommit && lastTerm === group[0].lastTerm);
}

function commitsOf(survey: Survey): Replica[] {
  const all = survey.lost.flatMap(committable).filter((replica) => isNeeded(replica, survey));
  // A merge needs its source as the store has reported it: merges go first, one at a time.
  const merges = all.filter(({ hasCommitMerge }) => hasCommitMerge);
  if (merges.length === 0) return all;
  return [...new Map(merges.map((replica) => [replica.storeId, replica])).values()];
}

/** No region of the survey may be undecided. */
export function nextStep(survey: Survey): Step {
  assert(survey.undecided.length === 0, "nothing is ordered while a region may help itself");
  const healthy = new Set(survey.healthy.map(({ id }) => id));
  const doomed = survey.replicas.filter(({ region }) => !healthy.has(region.id));
  const moving = doomed.filter(({ isFrozen }) => !isFrozen);
  if (moving.length > 0) return { kind: "freeze", replicas: moving };
  const commits = commitsOf(survey);
  if (commits.length > 0) return { kind: "commit", replicas: commits };
  const rescues = rescuesOf(survey);
  if (rescues.length > 0) return { kind: "rescue", rescues };
  return doomed.length > 0 ? { kind: "destroy", replicas: doomed } : { kind: "done" };
}

/** Returns a store on which no replica is in the way of a new, empty region. */
export function homeOf(span: KeySpan, storeIds: readonly number[], { replicas }: Survey): number | undefined {
  const inTheWay = replicas.filter(({ region }) => region.peers.length > 0 && spansOverlap(region, span));
  return storeIds.find((id) => inTheWay.every(({ storeId }) => storeId !== id));
}
