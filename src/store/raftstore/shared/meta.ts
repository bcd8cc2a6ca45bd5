/**
 * What the peers of one store must know about each other: which region owns which keys, which
 * regions are being created or deleted, and vote requests that arrived before their split. Changed
 * only inside poll rounds and in the callbacks of the store's own writes. Source: tikv
 * raftstore/store/fsm/store.rs StoreMeta.
 */
import type { Region } from "../../../format/region/index.js";
import { coversRange, gapsBetween, type KeySpan, spansOverlap, spansWithin } from "../../../format/region/index.js";
import type { CatchUp } from "../types/messages.js";
import type { RaftMessage } from "../wire/message.js";
import { PendingCreates } from "./pending_create.js";

/** Vote requests kept for splits; a further one replaces the oldest. As in TiKV. */
const PENDING_VOTES_MAX = 1024;

/**
 * Regions of which it is remembered that they took others over; a further one replaces the oldest. An
 * older snapshot of such a region could only come from a leader of long ago.
 */
const TAKEN_MAX = 65_536;

export class StoreMeta {
  readonly creates = new PendingCreates();
  /** Regions whose data is being deleted; no peer is created for them until that is done. */
  readonly cleaning = new Set<number>();
  /** What the targets of merges ask of regions on this store, by source. */
  readonly catchUps = new Map<number, CatchUp>();
  /** Regions that a snapshot replaces → the region of the snapshot, which waits until they are gone. */
  readonly replacedBy = new Map<number, number>();
  /**
   * Versions that regions had when they took over peers which this store has destroyed since. Neither a
   * snapshot nor a split may bring such a region in an older version: its log would ask for those peers.
   */
  private readonly takenAt = new Map<number, number>();
  /** Keys that each region of this store owns or is about to own. */
  private readonly spans = new Map<number, readonly KeySpan[]>();
  /**
   * A span that a search has hit, and all owners of its keys. Before a split arrives, the votes of all its parts
   * hit the same span, and a search for each would keep the store from its beats.
   */
  private lastHit: { readonly span: KeySpan; readonly owners: readonly number[] } | undefined;
  /** The newest vote request for each region that is not here yet, oldest first. */
  private readonly votes = new Map<number, RaftMessage>();

  /** Sets the keys that a region owns and frees those that it owned before. */
  setSpans(regionId: number, spans: readonly KeySpan[]): void {
    this.spans.set(regionId, spans);
    this.lastHit = undefined;
  }

  /** Returns the regions that own keys. */
  owners(): readonly number[] {
    return [...this.spans.keys()];
  }

  /** Frees the keys of a region. */
  removeSpans(regionId: number): void {
    this.spans.delete(regionId);
    this.lastHit = undefined;
  }

  /** Returns the regions, other than `exceptRegionId`, that own keys in the span. O(regions). */
  overlapping(span: KeySpan, exceptRegionId: number | undefined): readonly number[] {
    const isKnown = this.lastHit !== undefined && coversRange(this.lastHit.span, span);
    const found = this.ownersOf(span, isKnown ? this.lastHit?.owners : undefined);
    const hit = found.flatMap((id) => this.spans.get(id) ?? []).find((own) => coversRange(own, span));
    if (!isKnown && hit !== undefined) this.lastHit = { span: hit, owners: this.ownersOf(hit) };
    return found.filter((regionId) => regionId !== exceptRegionId);
  }

  private ownersOf(span: KeySpan, among: readonly number[] = this.owners()): number[] {
    return among.filter((id) => this.spans.get(id)?.some((own) => spansOverlap(own, span)));
  }

  /** Notes that a peer whose region was merged into `target`, as it was before, is gone. */
  noteTaken({ id, version }: Region): void {
    const known = this.takenAt.get(id) ?? 0;
    this.takenAt.delete(id);
    const [oldest] = this.takenAt.keys();
    if (this.takenAt.size >= TAKEN_MAX && oldest !== undefined) this.takenAt.delete(oldest);
    this.takenAt.set(id, Math.max(version, known));
  }

  /** Whether the region, as it is given, is from before a merge that this store cannot apply any more. */
  isBeforeMerge({ id, version }: Region): boolean {
    return version <= (this.takenAt.get(id) ?? -1);
  }

  /** Returns the parts of the span that no region owns. */
  unowned(span: KeySpan): readonly KeySpan[] {
    const owned = [...this.spans.values()].flat().filter((own) => spansOverlap(own, span));
    return spansWithin(gapsBetween(owned), span);
  }

  /** Keeps a vote request for a region that a split may be about to create. */
  keepVote(message: RaftMessage): void {
    const { regionId } = message;
    this.votes.delete(regionId);
    const [oldest] = this.votes.keys();
    if (this.votes.size >= PENDING_VOTES_MAX && oldest !== undefined) this.votes.delete(oldest);
    this.votes.set(regionId, message);
  }

  /** Removes and returns the vote request kept for a region. */
  takeVote(regionId: number): RaftMessage | undefined {
    const message = this.votes.get(regionId);
    this.votes.delete(regionId);
    return message;
  }
}
