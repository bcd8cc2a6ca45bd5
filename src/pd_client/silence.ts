/**
 * Notices a server that sends nothing while somebody waits for it. Silence fails no call: it only makes
 * the owner ask the other servers who leads.
 *
 * A quiet server is asked for its health, and any byte counts as an answer. An HTTP/2 ping would not do,
 * because TiKV and PD end a connection that pings often. Time passes in steps, so a stall of this process
 * counts as one step.
 */
import { status } from "@grpc/grpc-js";
import { startTimer, type Timer } from "../base/timers/index.js";
import { methodInfo } from "../format/pb/index.js";
import { callUnary } from "./channel.js";
import type { Line } from "./line.js";

const CHECK = methodInfo("grpc.health.v1.Health", "Check");

const STEP_MS = 250;
const SILENT_STEP_MS = 50;
/** Quiet steps before the question. A change feed that sends once a second needs none; a resting one does. */
const QUIET_STEPS = { check: 1, answer: 2, stream: 4 } as const;
/** Steps for the answer. */
const ANSWER_STEPS = 3;

/** What is expected of a server: the answer to a request, or only what it may send on a stream. */
export type Expected = "answer" | "stream" | undefined;

export interface SilenceOwner {
  awaited(): Expected;
  /** An answer is late, and so is that about the server's health. */
  onQuiet?(): void;
  /** Called again and again while the server is silent and awaited. */
  onSilent(): void;
  /** The silence has ended, by an answer or by a connection that failed. */
  onOver?(): void;
  /** Nobody waits any more. */
  onIdle?(): void;
}

export class Silence {
  private timer: Timer | undefined;
  private question: AbortController | undefined;
  private seenBytes = 0;
  private quietSteps = 0;
  private askedSteps = 0;
  /** It outlasts calls and connections, so that later calls need not find out again. */
  private isUnheard = false;
  private isChecking = false;
  private isStopped = false;

  /** `lines` all lead to the same server; the first carries the question. */
  constructor(
    private readonly lines: readonly [Line, ...Line[]],
    private readonly owner: SilenceOwner,
  ) {}

  get isSilent(): boolean {
    return this.isUnheard && !this.lines[0].isDown && this.bytesRead() === this.seenBytes;
  }

  /** Must be called when somebody begins to wait. Hot path. */
  wake(): void {
    if (this.timer !== undefined || this.isStopped) return;
    this.quietSteps = 0;
    this.askedSteps = 0;
    this.arm();
    this.listen();
    if (this.isUnheard) this.ask();
  }

  /** Finds out whether the server is silent, although nobody waits for it yet. */
  check(): void {
    if (this.isUnheard) return;
    this.wake();
    this.listen();
    this.isChecking = true;
  }

  stop(): void {
    this.isStopped = true;
    this.rest();
  }

  private bytesRead(): number {
    return this.lines.reduce((sum, line) => sum + line.bytesRead, 0);
  }

  private arm(): void {
    this.timer = startTimer(() => this.step(), this.isUnheard ? SILENT_STEP_MS : STEP_MS);
    this.timer.unref();
  }

  private rest(): void {
    this.timer?.stop();
    this.timer = undefined;
    this.question?.abort();
    this.question = undefined;
  }

  private step(): void {
    this.isChecking &&= !this.isUnheard;
    const awaited = this.isChecking ? "check" : this.owner.awaited();
    if (awaited === undefined) {
      this.rest();
      this.owner.onIdle?.();
      return;
    }
    this.quietSteps++;
    this.listen();
    if (this.isUnheard || this.quietSteps >= QUIET_STEPS[awaited]) {
      if (awaited === "answer" && this.askedSteps === 1) this.owner.onQuiet?.();
      if (this.askedSteps++ >= ANSWER_STEPS) this.isUnheard = true;
      this.ask();
    }
    this.arm();
    if (this.isUnheard) this.owner.onSilent();
  }

  private listen(): void {
    if (this.bytesRead() !== this.seenBytes) this.onHeard();
  }

  private onHeard(): void {
    this.seenBytes = this.bytesRead();
    this.isChecking = false;
    this.quietSteps = 0;
    this.askedSteps = 0;
    if (!this.isUnheard) return;
    this.isUnheard = false;
    this.owner.onOver?.();
  }

  private ask(): void {
    if (this.question !== undefined) return;
    const question = new AbortController();
    this.question = question;
    void callUnary(this.lines[0].channel(), CHECK, {}, Infinity, question.signal).then((reply) => {
      if (this.question !== question) return;
      this.question = undefined;
      if (reply.ok || reply.error.status === status.UNIMPLEMENTED) this.onHeard();
      else if (this.lines[0].isDown) this.owner.onOver?.();
    });
  }
}
