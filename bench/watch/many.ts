/**
 * 1,000 watches of one prefix each, while another client writes 10,000 changes a second in batches of
 * 100 keys. It fails if a watch misses a change, gets one twice, or gets them out of order.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { open, type Watch } from "../../src/open/index.js";
import { PATIENT } from "../../test/support/client/cluster.js";
import type { BenchContext, Report } from "../harness.js";
import { onLoaderCore, startNode, usageOf } from "../server/support/processes.js";
import { delayReport } from "./delays.js";

const CHANGES_PER_SECOND = 10_000;
const BATCH_KEYS = 100;
const BATCHES_UNDER_WAY_MAX = 64;
const END = "end";

/** Reads a watch up to the key END. Each value is the time at which its batch was due. */
async function read(watch: Watch<string, string>, count: number, delaysMs: number[]): Promise<void> {
  const seen = new Set<string>();
  let lastTs = 0n;
  for await (const { key, timestamp, value } of watch) {
    if (key.endsWith(END)) break;
    if (seen.has(key) || timestamp < lastTs) throw new Error(`${key} is repeated or out of order`);
    seen.add(key);
    lastTs = timestamp;
    delaysMs.push(performance.now() - Number(value));
  }
  if (seen.size !== count) throw new Error(`a watch got ${seen.size} of ${count} changes`);
}

export async function run({ mode }: BenchContext): Promise<Report[]> {
  const [watchers, changes] = mode === "smoke" ? [100, 300] : [1000, 10 * CHANGES_PER_SECOND];
  const node = startNode();
  const url = `rutile://${(await node.ready()).pd}`;
  const [reader, writer] = [(await open(url, PATIENT)).text, (await open(url, PATIENT)).text];
  const prefixes = Array.from({ length: watchers }, (_, i) => `w/${i}/`);
  const write = async (): Promise<number> => {
    const underWay: Promise<void>[] = [];
    const startMs = performance.now();
    for (let first = 0; first < changes; first += BATCH_KEYS) {
      const dueMs = startMs + (1000 * first) / CHANGES_PER_SECOND;
      if (dueMs > performance.now()) await sleep(dueMs - performance.now());
      if (underWay.length >= BATCHES_UNDER_WAY_MAX) await underWay.shift();
      const numbers = Array.from({ length: BATCH_KEYS }, (_, i) => first + i);
      const pairs = numbers.map((n) => ({
        key: `${prefixes[n % watchers]}${n}`,
        value: `${dueMs}`,
      }));
      underWay.push(writer.batchPut(pairs));
    }
    await Promise.all(underWay);
    const seconds = (performance.now() - startMs) / 1000;
    await writer.batchPut(prefixes.map((prefix) => ({ key: prefix + END, value: "" })));
    return seconds;
  };
  try {
    return await onLoaderCore(async () => {
      const watches = prefixes.map((prefix) => reader.watch({ prefix }));
      await Promise.all(watches.map(({ ready }) => ready));
      const delaysMs: number[] = [];
      const before = usageOf(node.child.pid).cpuUs;
      const reads = watches.map((watch) => read(watch, changes / watchers, delaysMs));
      const [seconds] = await Promise.all([write(), ...reads]);
      const cpuUs = (usageOf(node.child.pid).cpuUs - before) / changes;
      console.log(
        `watch/many: ${watchers} watches got all ${changes} changes, written at ` +
          `${Math.round(changes / seconds)} a second; server CPU ${cpuUs.toFixed(0)} us a change`,
      );
      return [delayReport("put to event, 1,000 watches", "rutile", delaysMs)];
    });
  } finally {
    await Promise.all([reader.close(), writer.close()]);
    await node.stop();
  }
}
