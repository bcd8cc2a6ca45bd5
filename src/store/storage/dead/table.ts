/** Keeps the dead spans of a store true while its engine is written. README.md has the argument. Hot path. */
import { assert, compareParts, type KeyRange, overlap } from "../../../base/index.js";
import { type BatchRecords, CF_PREFIX, type WriteObserver } from "../../../engine/index.js";
import type { RawFormat } from "../../raw/index.js";
import { entriesOf, rawRules, TXN_RULES } from "./rules.js";
import { before } from "./span.js";
import { type SpanLimits, SpanList } from "./span_list.js";

/** Where a scan or a survey reads. */
export interface ScanScope {
  readonly list: SpanList;
  readonly range: KeyRange;
  readonly reverse: boolean;
  /** See KeyRules.judge. */
  readonly time: bigint;
}

/** What a survey is reading. */
interface Draft {
  readonly scope: ScanScope;
  /** The part of its range before the first key that was written since its snapshot. */
  unwritten: KeyRange;
}

function ignore(): void {}

export class SpanTable implements WriteObserver {
  readonly txn: SpanList;
  readonly raw: SpanList;
  findings = 0;
  private running: BatchRecords | undefined;
  private draft: Draft | undefined;

  constructor(format: RawFormat, limits: SpanLimits) {
    this.txn = new SpanList(TXN_RULES, limits);
    this.raw = new SpanList(rawRules(format), limits);
  }

  get count(): number {
    return this.txn.count + this.raw.count;
  }

  beforeWrite(records: BatchRecords): void {
    this.running = records;
    if (this.count > 0 || this.draft !== undefined) this.enterPuts(records);
  }

  afterWrite(): void {
    this.running = undefined;
  }

  /** Must be called in the turn in which the survey takes its snapshot. */
  beginDraft(scope: ScanScope): void {
    const { running } = this;
    assert(this.draft === undefined, "one survey at a time");
    this.draft = { scope, unwritten: scope.range };
    if (running !== undefined) this.enterPuts(running);
  }

  /** Adds what is still true of a range that the draft's snapshot shows dead. Returns whether it added any. */
  add(range: KeyRange, time: bigint, weight: number): boolean {
    assert(this.draft !== undefined, "a finding has a draft");
    const { scope, unwritten } = this.draft;
    const { start, end } = overlap(range, unwritten);
    return scope.list.add({ start, end, findings: ++this.findings, time, weight, joins: 0 });
  }

  endDraft(): void {
    this.draft = undefined;
  }

  private enterPuts(records: BatchRecords): void {
    const { bytes } = records;
    const put = (at: number, end: number): void => {
      if (bytes[at] === CF_PREFIX.write) this.enterPut(this.txn, bytes, at + 1, end);
      else if (bytes[at] === CF_PREFIX.default) this.enterPut(this.raw, bytes, at + 1, end);
    };
    records.visit({ put, delete: ignore, deleteRange: ignore });
  }

  private enterPut(list: SpanList, bytes: Uint8Array, at: number, end: number): void {
    list.revive(bytes, at, end);
    const { draft } = this;
    if (draft?.scope.list !== list) return;
    const { start: lower, end: upper } = draft.unwritten;
    if (compareParts(bytes, at, end, lower, 0, lower.length, 0) < 0) return;
    if (compareParts(bytes, at, end, upper, 0, upper.length, 0) >= 0) return;
    const written = entriesOf(list.rules, bytes.subarray(at, end));
    draft.unwritten = before(draft.unwritten, written, draft.scope.reverse);
  }
}
