/** Runs processes of sharer.ts on one directory, ends them at random, and checks what they were promised. */
import { ok } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import type { Prng } from "../../../../src/base/index.js";
import { sleep } from "../../../../src/base/timers/index.js";
import { type OpenOptions, open } from "../../../../src/open/index.js";
import { readOwnerFile } from "../../../../src/rpc/ipc/index.js";
import { eventually } from "../../eventually.js";
import { Subprocess } from "../../process/subprocess.js";
import { tmpDirInMemory } from "../../tmp.js";
import type { SharerTask } from "./sharer.js";

const PROGRAM = fileURLToPath(new URL("./sharer.js", import.meta.url));
const FACES = ["client", "Level", "client", "Keyv"] as const;
const AT_ONCE = 3;

class Sharer extends Subprocess {
  readonly said = {
    wave: [] as number[],
    own: [] as number[],
    all: [] as number[],
    seen: [] as number[],
  };

  constructor(readonly task: SharerTask) {
    super([process.execPath, PROGRAM, JSON.stringify(task)]);
    this.onLine = (line) => {
      const [word, number] = line.split(" ");
      this.said[word as keyof Sharer["said"]].push(Number(number));
    };
  }

  /** Waits until each of its jobs has got further, and its watch has passed what it has counted so far. */
  async goesOn(): Promise<void> {
    const lists = Object.values(this.said).map((list) => ({ list, before: list.length }));
    const counted = this.said.all.at(-1) ?? 0;
    await eventually(`progress of ${this.task.name}`, () => {
      ok(!this.isOver, `${this.task.name} has failed: ${this.stderr}`);
      return lists.every(({ before, list }) => list.length > before) && (this.said.seen.at(-1) ?? 0) > counted;
    });
  }

  async end(how: "kill" | "close"): Promise<void> {
    if (how === "kill") this.child.kill("SIGKILL");
    else this.child.stdin?.end();
    await this.ended;
    ok(this.stderr === "" && !this.child.exitCode, `${this.task.name} has failed: ${this.stderr}`);
  }
}

/** A killed process may have had one increment of each counter under way. */
async function checkCounters(dir: string, options: OpenOptions, all: readonly Sharer[]): Promise<void> {
  const db = await open(dir, options);
  const check = async (key: string, acknowledged: number, unknown: number): Promise<void> => {
    const found = (await db.json.get<number>(key)) ?? 0;
    const isRight = acknowledged <= found && found <= acknowledged + unknown;
    ok(isRight, `"${key}" is ${found}, expected ${acknowledged} and at most ${unknown} more`);
  };
  try {
    for (const { child, said, task } of all) await check(`own ${task.name}`, said.own.length, Number(child.killed));
    const sums = all.flatMap(({ said }) => said.all);
    ok(new Set(sums).size === sums.length, "two increments have returned the same sum");
    await check("all", sums.length, all.filter(({ child }) => child.killed).length);
  } finally {
    await db.close();
  }
}

/** In each round one process ends, mostly the owner and mostly by a kill, and another starts. */
export async function runSharers(rounds: number, given: OpenOptions, prng: Prng): Promise<void> {
  const dir = tmpDirInMemory("sharers");
  const options = {
    ...given,
    config: { "storage.reserve-space": "0B", ...given.config },
  };
  const all: Sharer[] = [];
  const start = (): Sharer => {
    const face = FACES[all.length % FACES.length] as SharerTask["face"];
    const sharer = new Sharer({
      dir,
      face,
      name: `p${all.length}`,
      seed: prng.below(2 ** 30),
      options,
    });
    all.push(sharer);
    return sharer;
  };
  const running = Array.from({ length: AT_ONCE }, start);
  const allGoOn = (): Promise<unknown> => Promise.all(running.map((sharer) => sharer.goesOn()));
  try {
    for (let round = 0; round < rounds; round++) {
      // Without this wait, the next end falls into the takeover.
      if (round === 0 || prng.ratio(3, 4)) await allGoOn();
      await sleep(prng.below(300));
      const owner = running.findIndex(({ child }) => `${child.pid}` === readOwnerFile(dir)?.pid);
      const [anyone, isOwner] = [prng.below(AT_ONCE), round === 0 || prng.ratio(3, 4)];
      const at = isOwner && owner >= 0 ? owner : anyone;
      await running[at]?.end(round === 0 || prng.ratio(3, 4) ? "kill" : "close");
      running[at] = start();
    }
    await allGoOn();
    await Promise.all(running.map((sharer) => sharer.end("close")));
    await checkCounters(dir, options, all);
  } finally {
    await Promise.all(all.map((sharer) => sharer.kill()));
  }
}
