/**
 * What one applied entry has for the subscriptions of its region. The delegate decides at once who gets
 * which row. The values are read afterwards, so that a driver can wait for the disk and read again.
 */
import { assert, latin1 } from "../../base/index.js";
import { keyAppendTs } from "../../format/codec/index.js";
import type { FeedGap, MvccSnapshot } from "../mvcc/index.js";
import type { FeedKey } from "./records.js";
import { RowBuilder } from "./rows.js";
import type { Subscription } from "./subscription.js";
import type { FeedRow } from "./types.js";

/** Makes rows that need reads. It changes nothing, and subscriptions that share it share the rows. */
export type RowsRead = (reader: RowBuilder) => readonly FeedRow[];

type Draft = FeedRow | RowsRead;

export type RowsBySubscription = ReadonlyMap<Subscription, readonly FeedRow[]>;

export class EntryRows {
  /** The entry's puts into the default CF, by versioned key. */
  readonly longValues = new Map<string, Uint8Array>();
  /** Its raw versions likewise. A batch may name a key twice, and then only the last value is stored. */
  readonly rawVersions = new Map<string, { readonly key: Uint8Array; readonly value: Uint8Array }>();
  readonly openGaps: FeedGap[] = [];
  /** Commits that were not above a resolved timestamp: their client has broken the protocol. */
  lateCommits = 0;
  needsSnapshot = false;
  private readonly drafts = new Map<Subscription, Draft[]>();

  constructor(readonly index: number) {}

  /** The subscriptions that get rows or have lost a lock. */
  get touched(): Subscription[] {
    return [...this.drafts.keys()];
  }

  longValue({ encoded }: FeedKey, startTs: bigint): Uint8Array | undefined {
    if (this.longValues.size === 0) return undefined;
    return this.longValues.get(latin1(keyAppendTs(encoded, startTs)));
  }

  /** Returns what the subscription gets so far. */
  touch(subscription: Subscription): Draft[] {
    let drafts = this.drafts.get(subscription);
    if (drafts === undefined) {
      drafts = [];
      this.drafts.set(subscription, drafts);
    }
    return drafts;
  }

  add(subscription: Subscription, draft: Draft, commitTs = 0n): void {
    if (commitTs !== 0n && commitTs <= subscription.resolvedTs) this.lateCommits++;
    this.needsSnapshot ||= typeof draft === "function";
    this.touch(subscription).push(draft);
  }

  /** `snapshot` holds the entry, and perhaps later ones. */
  read(snapshot?: MvccSnapshot): RowsBySubscription {
    if (!this.needsSnapshot) return this.drafts as RowsBySubscription;
    const reader = snapshot && new RowBuilder(snapshot);
    const made = new Map<RowsRead, readonly FeedRow[]>();
    const rowsOf = (draft: Draft): FeedRow | readonly FeedRow[] => {
      if (typeof draft !== "function") return draft;
      assert(reader !== undefined, "an entry that needs a snapshot gets one");
      const rows = made.get(draft) ?? draft(reader);
      made.set(draft, rows);
      return rows;
    };
    try {
      return new Map([...this.drafts].map(([to, drafts]) => [to, drafts.flatMap(rowsOf)]));
    } finally {
      reader?.close();
    }
  }
}
