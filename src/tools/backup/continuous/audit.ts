/**
 * Checks that the target still has what a restore of the newest point in time needs. The cost is bounded, because the
 * log after the newest base is: a listing of it, the files of one base by name, and a few reads.
 */
import { ToolError } from "../../../base/index.js";
import { fetchAll } from "../log/ahead.js";
import { describe, type FoundGeneration, generationsIn, isPresent } from "../log/generations.js";
import type { SegmentHead } from "../log/segment.js";
import { type BaseMark, type LogTarget, orDamage } from "../log/target.js";
import { missingSegments, newestRestorable, notFollowing } from "../restore/spans.js";
import { type Attachment, newestAfter, Outdated, targetGone } from "./attach.js";
import type { Audited } from "./rules/base_state.js";
import { reachesEnd } from "./rules/base_times.js";
import { isReplaced, successorsOf, whyPassedOver } from "./rules/position.js";
import type { WriterDeps } from "./source.js";

export interface Audit extends Audited {
  readonly generations: readonly FoundGeneration[];
  /** Why a restore takes another generation. */
  readonly passedOver: string | undefined;
}

async function checkedGenerations(
  { place }: WriterDeps,
  { files, generation: own }: Attachment,
  head: SegmentHead,
): Promise<readonly FoundGeneration[]> {
  let generations = await generationsIn(place);
  const ownAmong = () => generations.find(({ number }) => number === own.number);
  if (ownAmong()?.isDescribed !== true) {
    if (head.number > 0 && !(await isPresent(place))) throw targetGone(place);
    if (![own.id, ""].includes(ownAmong()?.id ?? "")) throw new Outdated();
    await describe(files, own);
    generations = await generationsIn(place);
  }
  await files.log.make();
  const successors = successorsOf(generations, own, head.number);
  const newestTs = successors.length > 0 ? await newestAfter(generations, own) : undefined;
  if (ownAmong()?.id !== own.id || isReplaced(successors, newestTs)) throw new Outdated();
  return generations;
}

/** Returns what the log lacks between a base and `head`. It reads the first segment, and one that varies. */
async function lackOfLog(files: LogTarget, mark: BaseMark, head: SegmentHead): Promise<string | undefined> {
  const listed = (await files.numbers(mark.number - 1)).filter((number) => number < head.number);
  const [missing] = (await missingSegments(files, [mark], [...listed, head.number])).values();
  if (missing !== undefined) return missing;
  const count = head.number - mark.number + 1;
  const sample = new Set([mark.number, mark.number + (Number.parseInt(head.id, 16) % count || 0)]);
  const heads = await fetchAll(sample, (number) =>
    orDamage(files.reading(number, (found, reader) => reader.checkRest().then(() => found))),
  );
  const [first] = heads;
  const damage = heads.find((found) => found instanceof ToolError);
  if (damage !== undefined || first === undefined || first instanceof ToolError) return damage?.message;
  return notFollowing(files, first, mark.previousId)?.message;
}

/** `known` is the newest base that the writer knows, or true if it knows only of one. Throws Outdated. */
export async function audit(
  deps: WriterDeps,
  attachment: Attachment,
  head: SegmentHead,
  known: BaseMark | boolean,
): Promise<Audit> {
  const { files, generation } = attachment;
  const generations = await checkedGenerations(deps, attachment, head);
  // After a loss of the log, a copy of the directory may have continued with other segment numbers.
  if ((await files.numberAfter(head.number)) !== undefined) throw new Outdated();
  const passedOver = whyPassedOver(generations, generation, head.number);
  const { marks, problems } = await files.listBases(typeof known === "object" ? known.name : undefined);
  const newest = marks.at(-1);
  let loss: string | undefined;
  if (newest === undefined) {
    if (known !== false) loss = problems[0] ?? `${files.bases.pathOf()} has lost its bases`;
  } else if (head.id === "") loss = files.missing(Math.max(1, head.number)).message;
  else {
    loss = await files.lackOf(newest);
    if (reachesEnd(marks, head)) loss ??= await lackOfLog(files, newest, head);
  }
  const isWhole = loss === undefined && reachesEnd(marks, head);
  const newestTs = isWhole ? head.toTs : await newestRestorable(files, marks);
  return { generations, passedOver, marks, loss, newestTs };
}
