/** Answers the jobs of fetches and of page loads (src/engine/cold/job.ts) from an engine in memory. */
import type { TikvError } from "../../../src/base/index.js";
import { cfKey, cfOfPrefix } from "../../../src/engine/cf.js";
import { answersOf, runJob } from "../../../src/engine/cold/job.js";
import { AnswerWriter, encodeNeeds, type JobAnswers, type Need } from "../../../src/engine/cold/need.js";
import type { CfName, Engine, Snapshot } from "../../../src/engine/index.js";

/** Short histories make a job seek too. */
const SEEK_COST = 4;

/** `itemsOf` may cut each read of a range short. */
export function answerJob(
  job: readonly { readonly need: Need; readonly snapshot: Snapshot }[],
  itemsOf = (need: Need): number => need.items,
): JobAnswers & { readonly bytes: number } {
  const encoded = encodeNeeds(job, (asked) => job.indexOf(asked));
  const frames = runJob(encoded, SEEK_COST, (needs) => {
    const answers = new AnswerWriter();
    for (const need of needs) {
      try {
        serve(job[need.snapshot]?.snapshot as Snapshot, { ...need, items: itemsOf(need) }, answers);
      } catch (error) {
        const { code = "", message } = error as TikvError;
        answers.fail({ code, message });
      }
    }
    return [answers.finish(1)];
  });
  return { bytes: frames.reduce((sum, { length }) => sum + length, 0), ...answersOf(job, frames) };
}

export function readNewest(engine: Pick<Engine, "snapshot">, needs: readonly Need[]): JobAnswers["found"] {
  let snapshot: Snapshot;
  try {
    snapshot = engine.snapshot();
  } catch (error) {
    return needs.map(() => error as Error);
  }
  const { found } = answerJob(needs.map((need) => ({ need, snapshot })));
  snapshot.close();
  return found;
}

function serve(snapshot: Snapshot, need: Need, answers: AnswerWriter): void {
  const reverse = need.kind === "reverse";
  const [start, end] = reverse ? [need.bound, need.key] : [need.key, need.bound];
  const cf = cfOfPrefix(start[0]) as CfName;
  const [lower, upper] = [start.subarray(1), end.subarray(1)];
  if (need.kind === "point") {
    answers.value(snapshot.get(cf, lower));
    return;
  }
  const iter = snapshot.iterate(cf, { lower, upper, skipMax: need.skipMax || undefined });
  try {
    let { bytes, items } = need;
    for (reverse ? iter.seekToLast() : iter.seekToFirst(); iter.valid; reverse ? iter.prev() : iter.next()) {
      const [key, value] = [cfKey(cf, iter.key()), iter.value()];
      answers.entry(key, value);
      bytes -= key.length + value.length;
      if (--items <= 0 || bytes <= 0) break;
    }
    answers.end(!iter.valid);
  } finally {
    iter.close();
  }
}
