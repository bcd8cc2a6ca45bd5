/**
 * One of several processes on a shared directory: `sharer.js JSON`. It runs waves of overlapping calls on keys
 * of its own, until its input ends or it is killed. Beside them it counts, and prints what was acknowledged:
 *
 *   wave       a wave has passed
 *   own N      its own counter is N
 *   all N      its increment has made the counter of all processes N
 *   seen N     its watch of that counter has reached N, without a gap or a repetition
 */
import { writeSync } from "node:fs";
import { Prng } from "../../../../src/base/index.js";
import { type Client, type OpenOptions, open } from "../../../../src/open/index.js";
import { KeyvRutile } from "../../../../src/open/keyv.js";
import { RutileLevel } from "../../../../src/open/level.js";
import { keyvFace, levelFace } from "./adapters.js";
import { clientFace } from "./client.js";
import { runWaves, type Shape, same } from "./wave.js";

export interface SharerTask {
  readonly dir: string;
  readonly name: string;
  readonly seed: number;
  readonly face: "client" | "Level" | "Keyv";
  readonly options: OpenOptions;
}

const { dir, face, name, seed, ...task } = JSON.parse(process.argv[2] as string) as SharerTask;
const LIMITS = ["timeout", "requestTimeout", "pdTimeout", "connectTimeout", "closeTimeout", "lockWait", "retryBudget"];
const endless = Object.fromEntries(LIMITS.map((limit) => [`${limit}Ms`, Infinity]));
const options: OpenOptions = { shared: true, ...endless, ...task.options };
const prng = new Prng(BigInt(seed));
const say = (line: string): void => void writeSync(1, `${line}\n`);
let isOver = false;
process.stdin.resume().on("end", () => {
  isOver = true;
});

function* shapes(): Generator<Shape> {
  while (!isOver) {
    const [calls, keys] = [prng.pick([3, 30, 60]), prng.pick([1, 3, 10])];
    yield { calls, keys, bytes: prng.pick([0, 300, 70_000]), closes: prng.ratio(1, 6) };
    say("wave");
  }
}

async function countOwn(db: Client): Promise<void> {
  for (let count = 1; !isOver; count++) {
    same(await db.increment(`own ${name}`), count);
    say(`own ${count}`);
  }
}

async function countAll(db: Client): Promise<void> {
  while (!isOver) say(`all ${await db.increment("all")}`);
}

async function watchAll(db: Client): Promise<void> {
  let last: number | undefined;
  for await (const { value } of db.json.watch<number>("all")) {
    if (last !== undefined) same(value, last + 1);
    last = value;
    say(`seen ${value}`);
  }
}

const FACES: Record<SharerTask["face"], Parameters<typeof runWaves>[0]> = {
  client: async (...model) => clientFace(await open(dir, options), ...model, true),
  Level: (...model) => levelFace(new RutileLevel(dir, { prefix: `${name}/`, client: options }), ...model),
  Keyv: async (...model) => keyvFace(Object.assign(new KeyvRutile(dir, options), { namespace: name }), ...model),
};

const db = await open(dir, options);
const work = [countOwn(db), countAll(db), runWaves(FACES[face], shapes(), prng, true, `${name}:`)];
await Promise.all([watchAll(db), Promise.all(work).then(() => db.close())]);
