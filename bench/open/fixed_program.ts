/**
 * The program that fixed_costs.ts measures. It takes a `Job` as JSON, opens a database, reads and writes once, and
 * prints the figures of one phase. It imports little, because its own start counts.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type ComparedStore, openRutile, PEER_STORES } from "../embedded/stores.js";

export interface Job {
  readonly phase: keyof typeof PHASES;
  readonly dir: string;
  /** Absent: classic-level. */
  readonly rutile?: { readonly build: string; readonly binding: string };
  /** The length of a measurement, half of which passes before it. */
  readonly seconds: number;
  /** Of the phase `many`. */
  readonly databases: number;
}

export type Figures = Readonly<Record<string, number>>;

const PAIRS_PER_SECOND = 5;
const KEYS = 100;
const VALUE = "v".repeat(100);

function used(): Figures {
  const { system, user } = process.cpuUsage();
  const written = /^write_bytes: (\d+)/m.exec(readFileSync("/proc/self/io", "utf8"))?.[1];
  const wakeUps = process.resourceUsage().voluntaryContextSwitches;
  return { "ms of processor": (system + user) / 1000, "wake-ups": wakeUps, "bytes written": Number(written) };
}

function held(): Figures {
  const count = (folder: string): number => readdirSync(`/proc/self/${folder}`).length;
  return { MiB: process.memoryUsage.rss() / 2 ** 20, threads: count("task"), descriptors: count("fd") };
}

/** Returns a function that gives the growth of `read` since this call, divided by a count. */
function since(read: () => Figures): (count: number) => Figures {
  const before = read();
  return (count) =>
    Object.fromEntries(Object.entries(read()).map(([unit, value]) => [unit, (value - (before[unit] ?? 0)) / count]));
}

let pairs = 0;

async function pair(db: ComparedStore): Promise<void> {
  const key = `k${pairs++ % KEYS}`;
  await db.get(key);
  await db.put(key, VALUE);
}

async function openAndUse({ dir, rutile }: Job, name: string): Promise<ComparedStore> {
  const path = rutile?.binding === "memory" ? ":memory:" : join(dir, name);
  const db = rutile ? await openRutile(path, rutile.build, rutile.binding) : PEER_STORES["classic-level"](path);
  await pair(db);
  return db;
}

async function idleSecond({ seconds }: Job, databases: number): Promise<Figures> {
  await sleep(seconds * 500);
  const cost = since(used);
  await sleep(seconds * 1000);
  return cost(seconds * databases);
}

type Rows = Readonly<Record<string, Figures>>;

/** Each returns figures by the name of their row, and closes what it gets. */
const PHASES = {
  async start(db: ComparedStore): Promise<Rows> {
    await db.close();
    return { "a process": used() };
  },
  async idle(db: ComparedStore, job: Job): Promise<Rows> {
    const rows = { "an idle second": await idleSecond(job, 1), "an idle process": held() };
    await db.close();
    return rows;
  },
  async slow(db: ComparedStore, { seconds }: Job): Promise<Rows> {
    const count = Math.ceil(seconds * PAIRS_PER_SECOND);
    const repeat = async (times: number): Promise<void> => {
      for (let i = 0; i < times; i++) await Promise.all([pair(db), sleep(1000 / PAIRS_PER_SECOND)]);
    };
    await repeat(count / 2);
    const cost = since(used);
    await repeat(count);
    const rows = { "a rare get and put": cost(count) };
    await db.close();
    return rows;
  },
  async many(first: ComparedStore, job: Job): Promise<Rows> {
    const [growth, cost, all] = [since(held), since(used), [first]];
    while (all.length < job.databases) all.push(await openAndUse(job, `db${all.length}`));
    const further = all.length - 1;
    const rows = {
      "a further open": cost(further),
      "an idle second, each of many": await idleSecond(job, all.length),
      "a further database": growth(further),
    };
    await Promise.all(all.map((db) => db.close()));
    return rows;
  },
};

const job = JSON.parse(process.argv[2] ?? "") as Job;
console.log(JSON.stringify(await PHASES[job.phase](await openAndUse(job, "db0"), job)));
