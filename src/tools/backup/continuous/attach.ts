/** Finds a store's write position in its target, or begins a generation there. rules/position.ts decides. */
import { TikvError, ToolError } from "../../../base/index.js";
import type { BackupLocation } from "../../../engine/external_storage/index.js";
import type { LedgerView } from "../../../pd/index.js";
import { pointInTimeText } from "../../import_export/index.js";
import {
  describe,
  type FoundGeneration,
  filesOf,
  type Generation,
  generationsIn,
  isPresent,
  type LogEnd,
  markNewCommand,
  type Origin,
  wasNeverRestorable,
} from "../log/generations.js";
import { recordOf, recordText } from "../log/record.js";
import type { SegmentHead } from "../log/segment.js";
import type { LogTarget } from "../log/target.js";
import { MANIFEST_NAME } from "../snapshot/manifest.js";
import type { BegunBase } from "./rules/base_state.js";
import { msBetween } from "./rules/base_times.js";
import { noHead } from "./rules/log_state.js";
import { newestClaim, positionOf, successorsOf } from "./rules/position.js";
import type { WriterDeps } from "./source.js";

/** The most predecessors that a generation lists. */
const FOLLOWS_MAX = 32;
/** A live writer answers a probe within its interval plus this time. The second value caps the wait. */
const ANSWER_MS = 2000;
const ANSWER_MS_MAX = 12_000;

/** PERSISTED. Replaces an origin in the ledger. No backup has this family. */
const NO_ORIGIN: Origin = { id: "", family: "", generation: 0, momentTs: 0n };

export function answerMsOf(intervalMs: number): number {
  return Math.min(intervalMs + ANSWER_MS, ANSWER_MS_MAX);
}

export interface Attachment {
  readonly generation: Generation;
  readonly files: LogTarget;
  /** The last segment, or a placeholder. */
  readonly head: SegmentHead;
  readonly begun: BegunBase | undefined;
  /** Whether the ledger knows of a point in time that could be restored. */
  readonly wasRestorable: boolean;
  readonly claims: LedgerView["claims"];
}

/** The writer's state is stale, and a new writer must reload it. This alone is not a failure. */
export class Outdated extends Error {}

export function targetGone(place: BackupLocation): TikvError {
  const fix = `mount it again, or to start over, run \`${markNewCommand(place)}\``;
  const text = `the backup in ${place.pathOf()} is gone; ${fix}`;
  return new TikvError("RUTILE:ExternalStorage:Failed", text);
}

/** Returns the end of the newest generation that is not a branch, if that is later than `own`. */
export async function newestAfter(
  generations: readonly FoundGeneration[],
  own: Generation | undefined,
): Promise<bigint | undefined> {
  const newest = generations.findLast(({ isBranch }) => !isBranch);
  if (own === undefined || newest === undefined || newest.number <= own.number) return undefined;
  return (await newest.files.end()).head?.toTs ?? newest.startTs;
}

/** A log that an older version has begun is generation 1, with the id of its cluster. */
async function ownGeneration({ source }: WriterDeps, ledger: LedgerView): Promise<Generation | undefined> {
  const remembered = recordOf<Generation>(ledger.generation);
  if (remembered !== undefined || ledger.claims.length === 0) return remembered;
  const id = await source.clusterId();
  return { number: 1, id, family: id, startTs: 0n, follows: [] };
}

/**
 * An unsafe recovery may have lost writes that the log has. Returns the ledger of a store that was restored from its
 * own generation then, so that a new one begins.
 */
async function sinceRecovery(deps: WriterDeps, ledger: LedgerView): Promise<LedgerView> {
  const { recoveryId: id, restorableTs } = ledger;
  const own = id === undefined ? undefined : await ownGeneration(deps, ledger);
  if (id === undefined || own === undefined || own.recoveryId === id) return ledger;
  const origin = {
    id,
    family: own.family,
    generation: own.number,
    momentTs: BigInt(restorableTs ?? own.startTs),
  };
  await deps.source.setOrigin(origin);
  return { ...ledger, generation: undefined, claims: [], origin: recordText(origin) };
}

/** Throws ToolError if the target is not this store's. */
export async function attach(deps: WriterDeps): Promise<Attachment> {
  const { copy, place, plan, source, tell } = deps;
  const ledger = await sinceRecovery(deps, await source.ledger());
  const { claims, recoveryId } = ledger;
  const own = await ownGeneration(deps, ledger);
  const generations = await generationsIn(place);
  const files = filesOf(place, own?.number ?? 1);
  const position = positionOf({
    ...{ where: place.pathOf(), generations, own, claims },
    isPresent: await isPresent(place),
    isOrdinaryBackup: (await place.input(MANIFEST_NAME)) !== undefined,
    newestTs: await newestAfter(generations, own),
    isSameTarget: ledger.target === plan.targetId,
    origin: recordOf<Origin>(ledger.origin),
    end: own === undefined ? { number: 0, head: undefined } : await files.end(newestClaim(claims) - 1),
  });
  // A copy's ledger admits it to whatever its original may continue, under any spelling. So it takes only an empty
  // target, and keeps no way back.
  if (copy !== undefined) {
    if (position.kind === "refuse") throw new ToolError(position.reason);
    if (generations.length > 0) throw new ToolError(copy.refusal);
    await source.setOrigin(NO_ORIGIN);
    return begin(deps, recoveryId, generations, undefined);
  }
  if (position.kind === "refuse") {
    const isNew = plan.takesUnused === true && claims.length === 0 && generations.length > 0;
    if (isNew && (await wasNeverRestorable(generations))) return begin(deps, recoveryId, generations, undefined);
    throw new ToolError(position.reason);
  }
  if (position.kind === "gone") throw targetGone(place);
  if (position.kind === "begin") {
    if (own !== undefined && position.origin === undefined) await keepWayBack(deps, own, ledger);
    return begin(deps, recoveryId, generations, position.origin);
  }
  const head = position.kind === "resume" ? position.head : noHead(position.after);
  const successor = successorsOf(generations, position.own, head.number).at(-1);
  if (successor !== undefined) {
    const text = "the continuous backup takes its target back from a restored store";
    const fix = "if that is the real store, give it a new target and stop this one";
    const detail = `generation ${successor.number} becomes a branch; ${fix}`;
    tell({ kind: "warning", text, detail });
  }
  const begun = recordOf<BegunBase>(ledger.base);
  const canGoOn = begun?.member === source.member && position.kind === "resume";
  const wasRestorable = ledger.restorableTs !== undefined;
  return {
    generation: position.own,
    files,
    head,
    begun: canGoOn ? begun : undefined,
    wasRestorable,
    claims,
  };
}

/** A store that leaves its target, for example through a mistyped setting, may return to it like a restored one. */
async function keepWayBack(
  { newId, source }: WriterDeps,
  { family, number }: Generation,
  { restorableTs }: LedgerView,
): Promise<void> {
  if (restorableTs === undefined) return;
  await source.setOrigin({
    id: newId(),
    family,
    generation: number,
    momentTs: BigInt(restorableTs),
  });
}

async function endsOf(generations: readonly FoundGeneration[]): Promise<LogEnd[]> {
  const newest = generations.findLast(({ isBranch }) => !isBranch);
  if (newest === undefined) return [];
  const earlier = newest.follows.filter((end) => generations.some((it) => it.number === end.generation));
  const end = { generation: newest.number, segment: (await newest.files.end()).number };
  return [end, ...earlier].slice(0, FOLLOWS_MAX);
}

async function begin(
  { copy, newId, place, source, tell }: WriterDeps,
  recoveryId: string | undefined,
  generations: readonly FoundGeneration[],
  origin: Origin | undefined,
): Promise<Attachment> {
  const id = newId();
  // The operator has declared the old hosts lost. Their further writes do not make this generation a branch.
  const abandoned = origin?.id === recoveryId ? origin?.generation : undefined;
  const generation: Generation = {
    number: (generations.at(-1)?.number ?? 0) + 1,
    ...{ id, recoveryId, family: origin?.family ?? generations[0]?.family ?? id, startTs: await source.now() },
    follows: (await endsOf(generations)).filter((end) => end.generation !== abandoned),
    ...{ originId: origin?.id, originGeneration: origin?.generation, originTs: origin?.momentTs },
  };
  const files = filesOf(place, generation.number);
  // The ledger first: a generation that its store does not remember would stay empty forever.
  const memory = { generation: recordText(generation), base: undefined, restorableTs: undefined };
  await source.remember({ isNew: true, ...memory });
  // Not earlier, while the ledger was the original's, and not later, when the target is no longer empty.
  await copy?.separate();
  await describe(files, generation);
  if (origin !== undefined) {
    const detail = `generation ${generation.number}, from the state at ${pointInTimeText(origin.momentTs)}`;
    tell({ kind: "note", text: "the continuous backup continues in a new generation", detail });
  }
  return { generation, files, head: noHead(0), begun: undefined, wasRestorable: false, claims: [] };
}

/**
 * If the generation before this one may still have a writer, asks it for a segment, and returns how long its
 * answer may take. An idle original would otherwise seem replaced until its next empty segment.
 */
export async function askPredecessor(
  { place, source }: WriterDeps,
  { follows: [end], startTs }: Generation,
): Promise<number> {
  if (end === undefined) return 0;
  const files = filesOf(place, end.generation);
  const { head, number } = await files.end(end.segment);
  if (number !== end.segment || head?.intervalMs === undefined) return 0;
  await files.askFor(number + 1);
  // The age of that segment says nothing, because its clock is another host's.
  return Math.max(0, answerMsOf(head.intervalMs) - msBetween(startTs, await source.now()));
}
