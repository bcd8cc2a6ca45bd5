/**
 * Decides where in a target a store may write. Only one writer can create the segment with the next number, and
 * PD's ledger says whether the last one was this store's. Pure.
 */
import { HOUR_MS } from "../../../../base/index.js";
import type { FoundGeneration, Generation, Origin } from "../../log/generations.js";
import type { SegmentHead } from "../../log/segment.js";
import { msBetween } from "./base_times.js";

/** A store cannot reclaim a generation that has had a successor for this long. Until then it is not pruned. */
export const TAKEOVER_MS = 24 * HOUR_MS;

const NEW_TARGET = "give this store a new directory or prefix in backup.continuous";

type Found = Omit<FoundGeneration, "files">;

export interface PositionFacts {
  /** The target, for messages. */
  readonly where: string;
  /** False for a folder that is missing, or whose volume may be. */
  readonly isPresent: boolean;
  readonly isOrdinaryBackup: boolean;
  readonly generations: readonly Found[];
  /** The end of the newest generation that is not a branch. */
  readonly newestTs: bigint | undefined;
  /** The generation in the ledger, or its substitute if an older version wrote the log. */
  readonly own: Generation | undefined;
  readonly claims: readonly { readonly number: number; readonly id: string }[];
  readonly isSameTarget: boolean;
  readonly origin: Origin | undefined;
  /** The last segment in the folder of `own`. */
  readonly end: { readonly number: number; readonly head: SegmentHead | undefined };
}

export type WritePosition =
  /** The log continues after the last segment. */
  | { readonly kind: "resume"; readonly own: Generation; readonly head: SegmentHead }
  /** The segments up to `after` were this store's, and the last ones are lost. 0: there was none. */
  | { readonly kind: "leap"; readonly own: Generation; readonly after: number }
  /** A new generation begins; without an origin, the first. */
  | { readonly kind: "begin"; readonly origin: Origin | undefined }
  /** The target is missing, perhaps temporarily. */
  | { readonly kind: "gone" }
  | { readonly kind: "refuse"; readonly reason: string };

export const newestClaim = (claims: PositionFacts["claims"]): number =>
  Math.max(0, ...claims.map(({ number }) => number));

/** Returns the generations that have replaced `own`, whose last segment is `written`. */
export function successorsOf(generations: readonly Found[], own: Generation, written: number): readonly Found[] {
  const isOutrun = ({ follows }: Found): boolean =>
    follows.some(({ generation, segment }) => generation === own.number && segment < written);
  const found = generations.find(({ number }) => number === own.number);
  if (found?.isBranch === true) return [];
  return generations.filter((it) => it.number > own.number && !it.isBranch && !isOutrun(it));
}

/**
 * Returns why a restore skips `own`, although it continues after the segment `written`; undefined if it is the
 * generation that a restore takes.
 */
export function whyPassedOver(generations: readonly Found[], own: Generation, written: number): string | undefined {
  const { number } = own;
  const fix = `Only --generation ${number} restores this store; give it its own target`;
  const why = "the store from which it was restored has continued writing there";
  if (generations.some((it) => it.number === number && it.isBranch))
    return `this store writes generation ${number}, which is a branch: ${why}. ${fix}`;
  const successor = successorsOf(generations, own, written + 1).at(-1);
  return successor && `generation ${successor.number} has replaced this store's generation. ${fix}`;
}

/** Returns whether the successors have written for so long that they are authoritative. */
export function isReplaced([first]: readonly Found[], newestTs: bigint | undefined): boolean {
  return first !== undefined && msBetween(first.startTs, newestTs ?? 0n) > TAKEOVER_MS;
}

function isRecoveryOf(own: Generation, { originGeneration, originId, recoveryId }: Found): boolean {
  return originGeneration === own.number && recoveryId !== undefined && recoveryId === originId;
}

/** Returns undefined if the target has no position for this store. */
function ownPosition(facts: PositionFacts): WritePosition | undefined {
  const { claims, end, generations, isSameTarget, own, where } = facts;
  if (own === undefined) return undefined;
  const found = generations.find(({ number }) => number === own.number);
  const newest = newestClaim(claims);
  const isOwnEnd = claims.some(({ id }) => id === end.head?.id);
  const isOwnFolder =
    found?.id === own.id
      ? isSameTarget || isOwnEnd || found.isDescribed
      : (found?.id ?? "") === "" && (isOwnEnd || (isSameTarget && newest > 0));
  const hasStranger = generations.some(({ family }) => family !== own.family && family !== "");
  if (!isOwnFolder || hasStranger) return undefined;
  if (generations.some((it) => isRecoveryOf(own, it))) {
    const what = `this cluster was recovered without these hosts, and the survivors continue in ${where}`;
    return { kind: "refuse", reason: `${what}; stop this store, or ${NEW_TARGET}` };
  }
  // The upload of the newest claim may have failed.
  const successors = successorsOf(generations, own, newest - 1);
  if (successors.length > 0 && (found === undefined || isReplaced(successors, facts.newestTs))) {
    const what = `a store that was restored from ${where} has replaced this one there`;
    return { kind: "refuse", reason: `${what}; stop this store, or ${NEW_TARGET}` };
  }
  if (end.head !== undefined && isOwnEnd) return { kind: "resume", own, head: end.head };
  const isOthers = claims.some(({ number }) => number === end.number && end.head !== undefined);
  if (end.number > newest || isOthers) return undefined;
  if (!facts.isPresent && newest > 1) return { kind: "gone" };
  return { kind: "leap", own, after: end.number === 0 && newest === 1 ? 0 : newest };
}

export function positionOf(facts: PositionFacts): WritePosition {
  const { claims, generations, origin, own, where } = facts;
  if (facts.isOrdinaryBackup) return { kind: "refuse", reason: `${where} holds an ordinary backup; ${NEW_TARGET}` };
  const position = ownPosition(facts);
  if (position !== undefined) return position;
  if (generations.length === 0) return { kind: "begin", origin: undefined };
  // One restore begins one generation. A copy of its directory that has fallen behind begins no other.
  const isSpent = origin?.id === own?.originId && claims.length > 0;
  const families = new Set(generations.map(({ family }) => family).filter((it) => it !== ""));
  if (origin !== undefined && !isSpent && families.size === 1 && families.has(origin.family))
    return { kind: "begin", origin };
  const what = `${where} holds the backup of another store, or of the store from which this directory was copied`;
  const fix = `to continue that backup, restore it into an empty directory; otherwise ${NEW_TARGET}`;
  return { kind: "refuse", reason: `${what}; ${fix}` };
}
