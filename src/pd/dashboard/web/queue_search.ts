/**
 * Finds the queues of a keyspace. No list of them is stored, so all array keys must be read, and PD reads only some
 * thousands for one answer. A *pass* is the series of requests that reads them all.
 */
import type { Page, Query } from "./page.js";
import type { FoundQueue, QueuesJson } from "./types.js";

/** A pass ends when it has found this many. */
const QUEUES_MAX = 1000;
/** For so long one load of the view continues the first pass. Later passes take one step in each load. */
const SEARCH_MS = 1000;

export class QueueFinder {
  /** "searching" until the first pass has ended; "cut" if the last pass has stopped at its limit. */
  state: "searching" | "complete" | "cut" = "searching";
  /** While passes need more than one load: the time of day since which new queues may be missing. */
  missingSinceMs: number | undefined;
  hasKeyspaces = false;
  /** By key: the queues of the last pass, and of the present one. */
  private known = new Map<string, FoundQueue>();
  private met = new Map<string, FoundQueue>();
  /** Where the present pass resumes. */
  private from: string | undefined;
  /** The times of day at which the last pass and the present one began. */
  private knownMs: number | undefined;
  private metMs = 0;

  constructor(readonly keyspace: Query["keyspace"]) {}

  get queues(): FoundQueue[] {
    return [...new Map([...this.known, ...this.met]).values()].sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  async advance(page: Page): Promise<void> {
    const untilMs = performance.now() + SEARCH_MS;
    const isResumed = this.from !== undefined;
    if (!isResumed) this.metMs = Date.now();
    // The step without a place shows most new queues at once, however long a pass takes.
    const skipped = await this.step(page, undefined);
    this.from = skipped && (this.from ?? skipped);
    while (this.from !== undefined && this.met.size < QUEUES_MAX) {
      this.from = await this.step(page, this.from);
      if (this.from !== undefined && (this.state !== "searching" || performance.now() >= untilMs)) {
        this.missingSinceMs = this.knownMs;
        return;
      }
    }
    this.state = this.from === undefined ? "complete" : "cut";
    // A long pass has missed the queues that were created behind it.
    this.missingSinceMs = isResumed ? this.metMs : undefined;
    [this.known, this.knownMs, this.met, this.from] = [this.met, this.metMs, new Map(), undefined];
  }

  private async step(page: Page, from: string | undefined): Promise<string | undefined> {
    const { hasKeyspaces, next, queues } = await page.get<QueuesJson>("queues", { keyspace: this.keyspace, from });
    this.hasKeyspaces = hasKeyspaces;
    for (const queue of queues) this.met.set(queue.key, queue);
    return next;
  }
}
