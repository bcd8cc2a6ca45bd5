/**
 * A job in the thread that reads, for both bindings. A binding reads points and ranges. This file follows its answers
 * up, so that the event loop need not ask again: it seeks past old versions, and fetches the long values of gets.
 * Pure. Hot path.
 *
 * The frames of a job are those of its needs. If any was followed up, two more lists of answers follow: for each need
 * its visible versions, the key of its long value, or nothing; and those values.
 */
import { EMPTY_BYTES } from "../../base/index.js";
import { longValueKey, sharesKey } from "../versions.js";
import {
  AnswerWriter,
  decodeAnswers,
  decodeNeeds,
  encodeNeeds,
  type Found,
  type Frames,
  type JobAnswers,
  type Need,
  type NeedAt,
  pointNeed,
} from "./need.js";
import { hasHistory, readVisible, type Versions, type VersionsReading } from "./visible.js";

/** The keys of the needs that it yields are views of one buffer. */
type Steps<Result> = Generator<readonly NeedAt[], Result, Frames>;

/** Answers a job by a binding that blocks its thread. A seek costs it as much as `seekCost` entries. */
export function runJob(job: Uint8Array, seekCost: number, read: (needs: readonly NeedAt[]) => Frames): Frames {
  const steps = stepsOf(job, seekCost);
  let step = steps.next();
  while (!step.done) step = steps.next(read(step.value));
  return step.value;
}

export async function runJobAsync(
  job: Uint8Array,
  seekCost: number,
  read: (needs: readonly NeedAt[]) => Promise<Frames>,
): Promise<Frames> {
  const steps = stepsOf(job, seekCost);
  let step = steps.next();
  while (!step.done) step = steps.next(await read(step.value));
  return step.value;
}

/** Reads the frames of a job on the event loop. */
export function answersOf(job: readonly { readonly need: Need }[], frames: Frames): JobAnswers {
  const answers = decodeAnswers(frames);
  if (frames.length === 0) return answers;
  const followUps = decodeAnswers(frames).found as Found[];
  const values = frames.length > 0 ? decodeAnswers(frames).found.reverse() : [];
  for (const [i, followUp] of followUps.entries()) {
    const { bytes, places } = followUp;
    if (places.length === 0) continue;
    if (job[i]?.need.withValue) {
      const key = bytes.subarray(places[0], places[1]);
      (answers.found[i] as Found).value = { key, found: values.pop() as Found | Error };
    } else {
      followUp.isThin = true;
      answers.found[i] = followUp;
    }
  }
  return answers;
}

function* stepsOf(job: Uint8Array, seekCost: number): Steps<Frames> {
  const needs = decodeNeeds(job);
  const frames = yield needs;
  if (needs.every((need) => !need.withValue && need.visibleAt === undefined)) return frames;
  const followUps = new Map<NeedAt, Versions | undefined>();
  const readings = new Map<NeedAt, VersionsReading>();
  const values: NeedAt[] = [];
  for (const [i, found] of decodeAnswers([...frames]).found.entries()) {
    const need = needs[i] as NeedAt;
    if (found instanceof Error || found.places.length === 0) continue;
    if (need.withValue) {
      const key = valueKeyOf(need, found);
      if (key === undefined) continue;
      followUps.set(need, { entries: [{ key, value: EMPTY_BYTES }], isWhole: true });
      values.push({ snapshot: need.snapshot, ...pointNeed(key) });
    } else if (need.visibleAt !== undefined && hasHistory(need, found))
      readings.set(need, readVisible(need, need.visibleAt, found, seekCost));
  }
  if (followUps.size + readings.size === 0) return frames;
  yield* readTogether(readings, followUps);
  const valueFrames = values.length > 0 ? yield inOneBuffer(values) : [];
  const answers = new AnswerWriter();
  for (const need of needs) {
    const followUp = followUps.get(need);
    for (const { key, value } of followUp?.entries ?? []) answers.entry(key, value);
    answers.end(followUp?.isWhole === true);
  }
  return [...frames, answers.finish(0), ...valueFrames];
}

/** Each round has the next seek of every reading, so the bundled engine runs them at the same time. */
function* readTogether(
  readings: Map<NeedAt, VersionsReading>,
  results: Map<NeedAt, Versions | undefined>,
): Steps<void> {
  for (let found: (Found | Error)[] = []; ;) {
    const seeks: NeedAt[] = [];
    for (const [i, [need, reading]] of [...readings].entries()) {
      const step = reading.next(found[i] as Found | Error);
      if (step.done) {
        readings.delete(need);
        results.set(need, step.value);
      } else seeks.push({ snapshot: need.snapshot, ...step.value });
    }
    if (seeks.length === 0) return;
    ({ found } = decodeAnswers(yield inOneBuffer(seeks)));
  }
}

function valueKeyOf({ key: sought }: Need, { bytes, places }: Found): Uint8Array | undefined {
  const key = bytes.subarray(places[0], places[1]);
  return sharesKey(sought, 0, sought.length, key, 0, key.length)
    ? longValueKey(key, bytes.subarray(places[2], places[3]))
    : undefined;
}

function inOneBuffer(needs: readonly NeedAt[]): NeedAt[] {
  const job = needs.map((need) => ({ need }));
  return decodeNeeds(encodeNeeds(job, ({ need }) => need.snapshot));
}
