/**
 * Fetches log entries that have left the cache, while Raft goes on without them: one fetch for each follower
 * that lags, and one for applying. Source: tikv raftstore/store/entry_storage.rs async_fetch.
 */

import { type DiskReads, LATER } from "../../../engine/index.js";
import type { EntriesResult, Entry, FetchContext } from "../../raft/index.js";
import type { EntryStorage } from "./entry_storage.js";

export interface FetchDeps {
  readonly reads: Pick<DiskReads, "run">;
  /** Tells the peer that Raft may ask again. */
  onFetched(context: FetchContext): void;
}

interface Fetch {
  readonly start: number;
  /** The last entry that was asked for. While the log has it, it has the same entries before it. */
  readonly last: number;
  readonly lastTerm: number | undefined;
  result: (() => Entry[]) | undefined;
}

/** No peer has the id 0. */
const readerOf = (context: FetchContext): number => (context.kind === "append" ? context.to : 0);

export class EntryFetches {
  private readonly byReader = new Map<number, Fetch>();

  constructor(
    private readonly log: EntryStorage,
    private readonly deps: FetchDeps,
  ) {}

  /** See Storage.entries. The range lies in the log, below its cache. */
  entries(start: number, end: number, bytesMax: number, context: FetchContext): EntriesResult {
    const { byReader, deps, log } = this;
    const reader = readerOf(context);
    const known = byReader.get(reader);
    if (known !== undefined) {
      if (known.result === undefined) return "LogTemporarilyUnavailable";
      byReader.delete(reader);
      const isValid = known.start === start && log.term(known.last) === known.lastTerm;
      if (isValid) return known.result().slice(0, end - start);
    }
    const fetch: Fetch = { start, last: end - 1, lastTerm: log.term(end - 1), result: undefined };
    log.misses++;
    const found = deps.reads.run({
      read: (snapshot) => log.readFrom(snapshot, start, end, bytesMax),
      later: (result) => {
        fetch.result = result;
        deps.onFetched(context);
      },
    });
    if (found !== LATER) return found;
    byReader.set(reader, fetch);
    return "LogTemporarilyUnavailable";
  }

  /** Frees the entries for a follower that Raft has not taken, though it was told of them. */
  dropUnused(to: number): void {
    if (this.byReader.get(to)?.result !== undefined) this.byReader.delete(to);
  }
}
