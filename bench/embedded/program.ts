/** Measures one store in a process of its own. Its argument is a StoreTask as JSON, and it prints StoreFigures. */

import { setTimeout as sleep } from "node:timers/promises";
import { openQuads } from "./quads.js";
import { type ComparedStore, openRutile, PEER_STORES, PREFIX } from "./stores.js";

export interface StoreTask {
  readonly part: "loops" | "reopen" | "memory" | "quads";
  readonly store: keyof typeof PEER_STORES | { readonly build: string; readonly binding: string };
  readonly dir: string;
  readonly pairs: number;
  /** Shortens loops and waits. */
  readonly scale: number;
}

export type StoreFigures = Record<string, number>;

const { dir, pairs, part, scale, store } = JSON.parse(process.argv[2] ?? "") as StoreTask;
const VALUE_BYTES = 100;
const AT_ONCE = 64;
const BATCH_PAIRS = 1000;
/** V8 gives memory back some seconds after a program has come to rest. */
const SETTLE_MS = 12_000;
const IDLE_MS = 10_000;

const keyOf = (n: number): string => `${PREFIX}${String(n).padStart(9, "0")}`;

function valueFor(n: number): string {
  const word = (i: number) => (Math.imul(n + 1, 2654435761 + 2 * i) >>> 0).toString(36).padStart(10, "x");
  return Array.from({ length: VALUE_BYTES / 10 }, (_, i) => word(i)).join("");
}

let seed = 1;
function anyNumber(): number {
  seed = (seed * 48271) % 2147483647;
  return seed % pairs;
}

async function openStore(path: string): Promise<ComparedStore> {
  return typeof store === "string" ? PEER_STORES[store](path) : openRutile(path, store.build, store.binding);
}

/** Returns the processor time of all threads for one of `count` calls, in microseconds. */
async function timeOf(count: number, call: (i: number) => unknown): Promise<number> {
  const before = process.cpuUsage();
  for (let i = 0; i < count; i++) await call(i);
  const { system, user } = process.cpuUsage(before);
  return (system + user) / count;
}

/** As many calls come first and do not count, because the compiler needs thousands. */
async function warmTimeOf(calls: number, call: () => unknown): Promise<number> {
  const count = Math.ceil(calls * scale);
  await timeOf(count, call);
  return timeOf(count, call);
}

async function loops(): Promise<StoreFigures> {
  const db = await openStore(dir);
  const all = Array.from({ length: pairs }, (_, n) => ({ key: keyOf(n), value: valueFor(n) }));
  const batches = Math.ceil(pairs / BATCH_PAIRS);
  const batch = (i: number) => db.batch(all.slice(i * BATCH_PAIRS, (i + 1) * BATCH_PAIRS));
  const get = async (): Promise<void> => {
    const n = anyNumber();
    if ((await db.get(keyOf(n))) !== all[n]?.value) throw new Error(`a wrong value for ${keyOf(n)}`);
  };
  const scan = async (): Promise<void> => {
    if ((await db.scan()) !== pairs * VALUE_BYTES) throw new Error("a scan has missed pairs");
  };
  let puts = 0;
  const put = () => db.put(`new/${puts++}`, all[anyNumber()]?.value ?? "");
  const swap = (n: number) => db.swap(keyOf(n), keyOf((n + (pairs >> 1)) % pairs));
  const many = (call: () => unknown) => () => Promise.all(Array.from({ length: AT_ONCE }, call));
  const figures = {
    batch: ((await timeOf(batches, batch)) * batches) / pairs,
    get: await warmTimeOf(10_000, get),
    gets: (await warmTimeOf(300, many(get))) / AT_ONCE,
    scan: (await warmTimeOf(3, scan)) / pairs,
    put: await warmTimeOf(2000, put),
    puts: (await warmTimeOf(100, many(put))) / AT_ONCE,
    transaction: await warmTimeOf(2000, () => swap(anyNumber())),
  };
  await db.close();
  return figures;
}

async function reopen(): Promise<StoreFigures> {
  let db: ComparedStore | undefined;
  const openUs = await timeOf(1, async () => {
    db = await openStore(dir);
    if ((await db.get(keyOf(0))) === undefined) throw new Error("a pair is lost");
  });
  await sleep(SETTLE_MS * scale);
  const idleUs = await timeOf(1, () => sleep(IDLE_MS * scale));
  const memory = process.memoryUsage.rss() / 1e6;
  await db?.close();
  return { open: openUs / 1000, idle: idleUs / (10 * IDLE_MS * scale), memory };
}

async function memory(): Promise<StoreFigures> {
  const cycle = async () => (await openStore(":memory:")).close();
  return { first: (await timeOf(1, cycle)) / 1000, further: (await timeOf(3, cycle)) / 1000 };
}

/** Each quad is a key in six indexes. */
async function quads(): Promise<StoreFigures> {
  const db = await openQuads(dir, typeof store === "string" ? undefined : store);
  const size = Math.min(pairs, BATCH_PAIRS);
  const batches = Math.ceil((pairs * scale) / size);
  const quadLoad = (await timeOf(batches, (i) => db.load(i * size, size))) / size;
  if (await db.isEmpty()) throw new Error("the quads are lost");
  const quadClear = (await timeOf(1, db.clear)) / (batches * size);
  if (!(await db.isEmpty())) throw new Error("clear has left quads");
  await db.close();
  return { quadLoad, quadClear };
}

console.log(JSON.stringify(await { loops, reopen, memory, quads }[part]()));
