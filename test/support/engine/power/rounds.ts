/**
 * Power cuts, round after round on one directory. In each round a workload runs under strace. Then
 * moments of its trace are drawn, its start and stop included, and what a cut at each would have left is
 * written to files and opened. The next round goes on from one more such moment, which may also be a
 * kill: then what was not synced is there, and a later cut can still take it.
 *
 * The seed fixes the writes and the draws, but not the order of RocksDB's threads.
 */
import { realpathSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import * as assert from "uvu/assert";
import { errorMessage, Prng } from "../../../../src/base/index.js";
import { tmpDirInMemory } from "../../tmp.js";
import { Disk, readImage, writeImage } from "./disk.js";
import { type Step, trace } from "./trace.js";
import { PROGRAM, WORKLOADS, type WorkloadName } from "./workloads.js";

/** Its parent is new too. */
const DATA = "new/data";

export interface PowerCuts {
  readonly seed: number;
  readonly rounds: number;
  /** Cuts that are opened in each round. */
  readonly cuts: number;
  /** Gets what a kill would leave after each step that changes a name. */
  readonly atEachName?: (dir: string) => Promise<void>;
}

const createsFile = (step: Step): boolean => step.kind === "open" && step.flags.includes("O_CREAT");

/** Returns the moments after each promise that is the first since a file was created. */
function afterFirstPromises(steps: readonly Step[]): number[] {
  const moments: number[] = [];
  let isFirst = true;
  for (const [at, step] of steps.entries()) {
    if (createsFile(step)) isFirst = true;
    if (step.kind !== "print") continue;
    if (isFirst) moments.push(at + 1);
    isFirst = false;
  }
  return moments;
}

export async function cutPower(name: WorkloadName, { atEachName, cuts, rounds, seed }: PowerCuts): Promise<void> {
  const prng = new Prng(BigInt(seed));
  const home = realpathSync(tmpDirInMemory("power"));
  const root = join(home, "disk");
  let start = { image: {}, promised: "" };
  /** The steps since the last cut, of processes that were killed. */
  let killed: Step[] = [];
  const after = (steps: readonly Step[], cut?: Prng): typeof start => {
    const disk = new Disk(root, start.image);
    let { promised } = start;
    for (const step of [...killed, ...steps]) {
      disk.follow(step);
      if (step.kind === "print") promised = step.line;
    }
    return { image: disk.image(cut), promised };
  };
  for (let round = 0; round < rounds; round++) {
    writeImage(root, after([]).image);
    const args = [PROGRAM, name, join(root, DATA), `${prng.nextU32()}`];
    const steps = await trace({ args, root, traceFile: join(home, "trace") });
    assert.ok(isDeepStrictEqual(after(steps).image, readImage(root)), "the trace explains every byte");
    assert.ok(
      steps.some(({ kind }) => kind === "print"),
      "the trace shows the promises",
    );
    for (const [at, step] of atEachName === undefined ? [] : steps.entries()) {
      if (!createsFile(step) && step.kind !== "rename" && step.kind !== "unlink") continue;
      writeImage(root, after(steps.slice(0, at + 1)).image);
      await atEachName?.(join(root, DATA));
    }
    // The most is at stake just before a sync ends, and just after a promise that may rest on a new file.
    const all = [...steps.keys()];
    const beforeSyncs = all.filter((at) => steps[at]?.kind === "sync ends");
    const moments = [all, beforeSyncs, afterFirstPromises(steps)];
    const draw = (): Step[] => steps.slice(0, prng.pick(prng.pick(moments)));
    for (let cut = 0; cut < cuts; cut++) {
      const { image, promised } = after(draw(), prng);
      writeImage(root, image);
      await WORKLOADS[name].check(join(root, DATA), promised).catch((cause: unknown) => {
        throw new Error(`round ${round}, cut ${cut}: ${errorMessage(cause)}`, { cause });
      });
    }
    if (prng.ratio(1, 4)) killed = [...killed, ...draw()];
    else [start, killed] = [after(draw(), prng), []];
  }
}
