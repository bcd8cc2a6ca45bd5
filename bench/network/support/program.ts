/** A program that uses one store. It loads its pairs, and then answers each Round on its input with Figures. */

import { createInterface } from "node:readline";
import { seededU32 } from "../../harness.js";
import { timesOf } from "../../scale/support/timing.js";
import { type Calls, callsOn, SCANNED, type Target, VALUE } from "./calls.js";

export type CallName = Exclude<keyof Calls, "onLoaded">;

export interface Round {
  readonly call: CallName;
  readonly atOnce: number;
  readonly ms: number;
}

export interface Figures {
  readonly count: number;
  readonly perSecond: number;
  readonly medianUs: number;
  /** The processor time of this process, in all. */
  readonly cpuUs: number;
}

const LOADERS = 16;

const { pairs, target } = JSON.parse(process.argv[2] as string) as {
  pairs: number;
  target: Target;
};
const db = await callsOn(target);
const random = seededU32();
const any = (): number => random() % (pairs - SCANNED);
const keyOf = (number: number): string => `user/${String(number).padStart(9, "0")}`;
const together = (length: number, loop: () => Promise<void>) => Promise.all(Array.from({ length }, loop));

const WORK: Record<CallName, () => Promise<unknown> | undefined> = {
  async get() {
    if ((await db.get(keyOf(any()))) !== VALUE) throw new Error("a get has a wrong value");
  },
  put: () => db.put(keyOf(any())),
  increment: () => db.increment(`count/${any()}`),
  async scan() {
    if ((await db.scan(keyOf(any()))) !== SCANNED) throw new Error("a scan is short");
  },
  transaction: (first = any()) => db.transaction?.(keyOf(first), keyOf((first + (pairs >> 1)) % pairs)),
  swap: () => db.swap?.(keyOf(any())),
  add: () => db.add?.(),
};

async function measure({ atOnce, call, ms }: Round): Promise<Figures> {
  const [beganMs, before] = [performance.now(), process.cpuUsage()];
  const times = await timesOf(atOnce, ms, WORK[call]);
  const { system, user } = process.cpuUsage(before);
  const perSecond = (1000 * times.length) / (performance.now() - beganMs);
  const medianUs = 1000 * (times.sort((a, b) => a - b)[times.length >> 1] as number);
  return { count: times.length, perSecond, medianUs, cpuUs: system + user };
}

let loaded = 0;
await together(LOADERS, async () => {
  while (loaded < pairs) await db.put(keyOf(loaded++));
});
await db.onLoaded?.();
console.log("{}");
for await (const line of createInterface({ input: process.stdin }))
  console.log(JSON.stringify(await measure(JSON.parse(line))));
process.exit();
