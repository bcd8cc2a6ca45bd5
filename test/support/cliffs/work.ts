/** Counts the work of the reads of this process, where it crosses the engine's layers. */
import { CachedIter } from "../../../src/engine/cache/iter.js";
import { PageLoader } from "../../../src/engine/cache/loader.js";
import { Walk } from "../../../src/engine/cache/walk.js";
import { Fetched } from "../../../src/engine/cold/fetched.js";
import { Fetcher } from "../../../src/engine/cold/fetcher.js";
import { type Found, PLACES } from "../../../src/engine/cold/need.js";
import { ColdSnapshot } from "../../../src/engine/cold/snapshot.js";
import { DeadSpans } from "../../../src/store/storage/dead/dead_spans.js";

const none = () => ({
  /** That threads have read for the request, or that it has taken from iterators. */
  entries: 0,
  /** Those of them that threads have read. */
  fetched: 0,
  /** In pages and in the engine. Each entry of a thin answer counts as one. */
  seeks: 0,
  /** To a thread and back. After each, a request runs again. A read that blocks the event loop counts as one too. */
  trips: 0,
  /** The jobs of the loader, for which no request waits. */
  loads: 0,
});

export type Work = ReturnType<typeof none>;
let work = none();
let loader: PageLoader | undefined;
let spans: DeadSpans | undefined;

function after<T extends object>(
  prototype: T,
  method: string,
  note: (self: T, args: unknown[], result: unknown) => void,
): void {
  const original = Reflect.get(prototype, method) as (...args: unknown[]) => unknown;
  Reflect.set(prototype, method, function (this: T, ...args: unknown[]) {
    const result = original.apply(this, args);
    note(this, args, result);
    return result;
  });
}

after(Fetcher.prototype, "fetch", () => work.trips++);
after(Fetched.prototype, "add", (_self, [, , found]) => {
  const { isThin, places = [] } = found as Found;
  work.entries += places.length / PLACES;
  work.fetched += places.length / PLACES;
  work.seeks += isThin ? places.length / PLACES : 1;
});
for (const read of ["get", "multiGet", "multiGetArena", "iterate"])
  after(ColdSnapshot.prototype, read, (self) => {
    if (Reflect.get(self, "isAttempting") === false) work.trips++;
  });
for (const seek of ["seek", "seekBelow"]) after(Walk.prototype, seek, () => work.seeks++);
after(CachedIter.prototype, "step", () => work.entries++);
after(PageLoader.prototype, "finish", () => work.loads++);
after(PageLoader.prototype, "request", (self) => {
  loader = self;
});

after(DeadSpans.prototype, "begin", (self) => {
  spans = self;
});

/** Returns the rough processor time of a read of `rows`, in units of an entry that a page has. */
export function costOf({ entries, fetched, loads, seeks, trips }: Work, rows: number): number {
  return 30 + 2 * rows + entries + 2 * seeks + 4 * fetched + 50 * trips + 100 * loads;
}

/** Resolves when no survey of dead spans runs. */
export async function afterSurveys(): Promise<void> {
  while (spans?.surveying) await spans.surveying;
}

/** Runs `read`, and waits for the pages that it has asked for. */
export async function workOf<T>(read: () => Promise<T>): Promise<Work & { result: T }> {
  work = none();
  const result = await read();
  while (loader?.jobEnd) await loader.jobEnd;
  return { ...work, result };
}
