/** Background work: audits, bases and pruning. rules/base_state.ts decides. */
import { errorMessage, rethrowAssertion } from "../../../base/index.js";
import { foldersOf } from "../log/generations.js";
import { recordText } from "../log/record.js";
import type { SegmentHead } from "../log/segment.js";
import { baseNameAt, isDamage } from "../log/target.js";
import type { Attachment } from "./attach.js";
import { type Audit, audit } from "./audit.js";
import type { Obstacle } from "./plan.js";
import { pruneOthers, pruneOwn } from "./pruning.js";
import { BaseState, type BegunBase } from "./rules/base_state.js";
import type { WriterDeps } from "./source.js";
import type { Waits } from "./waits.js";

const AUDIT_INTERVALS = 120;
const PRUNE_INTERVALS = 720;
/** Hexadecimal digits of a segment's id. In a timestamp they are less than a millisecond. */
const SALT_DIGITS = 4;

export class BaseKeeper {
  readonly state: BaseState;
  private last: Audit | undefined;
  private readonly dueMs = { audit: 0, prune: 0 };
  private writing: { readonly end: AbortController; readonly ended: Promise<void> } | undefined;
  private isPruning = false;

  constructor(
    private readonly deps: WriterDeps,
    private readonly waits: Waits,
    private readonly attachment: Attachment,
  ) {
    this.state = new BaseState(deps.plan, attachment.begun);
  }

  get isIdle(): boolean {
    return !this.state.isWriting && this.state.awaitedTs === undefined && !this.isPruning;
  }

  get isAuditDue(): boolean {
    return this.deps.monotonicMs() >= this.dueMs.audit;
  }

  obstacle(head: SegmentHead): Obstacle | undefined {
    const [own, reason] = [this.state.obstacle(head), this.last?.passedOver];
    return own?.isFault !== true && reason !== undefined ? { reason, isFault: true } : own;
  }

  /** Throws what the target throws, and Outdated. */
  async audit(head: SegmentHead, newest = this.last?.marks.at(-1)): Promise<void> {
    const { deps, attachment, state } = this;
    const known = newest ?? (this.last === undefined && attachment.wasRestorable);
    this.last = await audit(deps, attachment, head, known);
    state.onAudit(this.last, head);
    await this.remember();
    this.dueMs.audit = deps.monotonicMs() + AUDIT_INTERVALS * deps.plan.intervalMs;
  }

  /** Call it when `head` is the last segment, and this writer has appended it. */
  async onHead(head: SegmentHead): Promise<void> {
    const { deps, dueMs, waits, attachment, state } = this;
    const mark = state.onHead(head);
    if (mark !== undefined) {
      await waits.persistently(() => attachment.files.addMark(mark));
      await waits.persistently(() => this.audit(head, mark));
      deps.tell({ kind: "note", text: "the continuous backup has a new base", detail: mark.name });
      dueMs.prune = 0;
    }
    const due = state.due(head, deps.monotonicMs(), waits.order === "catchUp");
    if (due !== undefined) await this.write(due === "begin" ? await this.newBase(head) : due);
    if (!this.isPruning && deps.monotonicMs() >= dueMs.prune) void this.prune(head);
  }

  /** Suspends the work on a base cleanly. It resumes when the base is due again. */
  async interrupt(): Promise<void> {
    this.writing?.end.abort();
    await this.writing?.ended;
  }

  private remember(): Promise<void> {
    const { begun, restorableTs } = this.state;
    const generation = recordText(this.attachment.generation);
    const base = begun && recordText(begun);
    return this.deps.source.remember({ generation, base, restorableTs, isNew: false });
  }

  private async newBase(head: SegmentHead): Promise<BegunBase> {
    const { source } = this.deps;
    const nowTs = await this.waits.persistently(() => source.now());
    // After a loss of the log, a copy of the directory may write here too, and its PD may give the same timestamp.
    const salt = BigInt(Number.parseInt(head.id.slice(0, SALT_DIGITS), 16) || 0);
    return {
      name: baseNameAt(nowTs + salt),
      ...{ number: head.number + 1, previousId: head.id, fromTs: head.toTs },
      ...{ isWhole: head.toTs >= head.wholeSinceTs, logBytes: head.logBytes },
      member: source.member,
    };
  }

  private async write(base: BegunBase): Promise<void> {
    this.state.onWriting(base);
    await this.waits.persistently(() => this.remember());
    const end = new AbortController();
    if (this.waits.order === "pause") end.abort();
    this.writing = { end, ended: this.copy(base, end.signal).finally(() => this.waits.wake()) };
  }

  private async copy({ member: _, ...base }: BegunBase, signal: AbortSignal): Promise<void> {
    const { monotonicMs, source } = this.deps;
    const { generation } = this.attachment;
    try {
      const folders = [...foldersOf(generation.number), "bases", base.name];
      const { files, timestamp } = await source.writeBase(folders, signal);
      this.state.onWritten({
        ...base,
        snapshotTs: BigInt(timestamp),
        firstTs: await source.now(),
        bytes: files.reduce((sum, { bytes }) => sum + bytes, 0),
        generation: recordText(generation),
      });
    } catch (error) {
      rethrowAssertion(error);
      if (signal.aborted) return this.state.onEnded(monotonicMs());
      this.state.onEnded(monotonicMs(), errorMessage(error), isDamage(error));
      if (this.state.begun === undefined) this.dueMs.prune = 0;
    }
  }

  private async prune(head: SegmentHead): Promise<void> {
    const { monotonicMs, plan, tell } = this.deps;
    const { files, generation } = this.attachment;
    this.isPruning = true;
    this.dueMs.prune = monotonicMs() + PRUNE_INTERVALS * plan.intervalMs;
    try {
      await pruneOwn(files, head, this.state.begun, plan);
      if (this.state.reaches(head)) await pruneOthers(this.last?.generations ?? [], generation.number, head.toTs, plan);
    } catch (error) {
      rethrowAssertion(error);
      const text = "the continuous backup cannot remove old files, so its target keeps growing";
      tell({ kind: "warning", text, detail: errorMessage(error) });
    }
    this.isPruning = false;
  }
}
