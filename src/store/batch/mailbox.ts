/**
 * The message queue of an FSM, with an interface for each end: Mailbox for senders, Slot for the
 * poller that owns the FSM. Sending schedules an idle FSM; releasing the FSM checks for messages
 * and events that came meanwhile. Not here: addresses (router.ts). Hot path.
 * Source: tikv components/batch-system/src/mailbox.rs.
 */

import Denque from "denque";
import { assert } from "../../base/index.js";
import { type Fsm, FsmState } from "./fsm.js";

/** "full": over notify-capacity, answer ServerIsBusy. "closed": the FSM is gone or going. */
export type SendResult = "sent" | "full" | "closed";

/** What a mailbox needs from its surroundings. */
export interface MailboxOptions<F extends Fsm, M> {
  /** Most waiting messages for which `trySend` accepts another. */
  readonly capacity: number;
  /** Puts an FSM that was just taken into a ready queue. */
  schedule(slot: Slot<F, M>): void;
  /**
   * Called when the FSM is freed, with the accepted messages that it never received and that must
   * be answered.
   */
  onDrop(fsm: F, undelivered: readonly M[]): void;
}

/** How an FSM leaves the batch; the poller's own. */
export interface Leave {
  /** release: to its mailbox. schedule: to the end of its lane's ready queue. */
  readonly policy: "release" | "schedule";
  /** Messages left unread on purpose. */
  readonly progress: number;
}

/** The poller's end of a mailbox; one for the mailbox's life. */
export class Slot<F extends Fsm, M> {
  readonly fsm: F;
  readonly mailbox: Mailbox<F, M>;
  /** Clock reading when the FSM became ready, ms. */
  readyMs = 0;
  /** Clock reading when the FSM entered the batch, ms. */
  enteredMs = 0;
  isInBatch = false;
  /** What the poller decided in this round; undefined: the FSM stays in the batch. */
  leave: Leave | undefined;
  /** Messages that the FSM may still take in this round; 0 outside of its poll. */
  private budget = 0;
  private stepping = false;

  constructor(mailbox: Mailbox<F, M>, fsm: F) {
    this.mailbox = mailbox;
    this.fsm = fsm;
  }

  /** Messages that wait. */
  get pending(): number {
    return this.mailbox.length;
  }

  /**
   * Returns the next message; undefined when none waits or the round's share (messages-per-tick)
   * is used up. Only inside handleNormal or handleControl of this FSM.
   */
  receive(): M | undefined {
    assert(this.stepping, "an FSM takes messages only while it is polled");
    if (this.budget === 0) return undefined;
    this.budget--;
    return this.mailbox.shift(this);
  }

  /** For the poller: opens the FSM's poll. */
  beginPoll(budget: number): void {
    assert(!this.stepping && this.mailbox.isOwned, "an owned FSM is stepped once at a time");
    this.stepping = true;
    this.budget = budget;
    this.mailbox.acknowledgeResume();
  }

  /** For the poller: closes the FSM's poll. */
  endPoll(): void {
    this.stepping = false;
    this.budget = 0;
  }
}

/** What became of an FSM that its poller gave back. */
export type ReleaseResult = "released" | "retaken" | "dropped";

/** The senders' end. */
export class Mailbox<F extends Fsm, M> {
  private readonly options: MailboxOptions<F, M>;
  private readonly state = new FsmState();
  private readonly slot: Slot<F, M>;
  private readonly queue = new Denque<M>();
  /** An event other than a message has come; kept until the FSM's next poll begins. */
  private resumed = false;

  constructor(fsm: F, options: MailboxOptions<F, M>) {
    assert(options.capacity >= 1, "a mailbox holds a message");
    this.options = options;
    this.slot = new Slot(this, fsm);
  }

  /** Messages that wait. */
  get length(): number {
    return this.queue.length;
  }

  get isClosed(): boolean {
    return this.state.ownership === "dropped";
  }

  /** Whether a ready queue or a poller has the FSM (a closed one too, until it is freed). */
  get isOwned(): boolean {
    return this.state.ownership !== "idle";
  }

  /** Appends a message within the bound. */
  trySend(message: M): SendResult {
    if (!this.isClosed && this.queue.length >= this.options.capacity) return "full";
    return this.forceSend(message);
  }

  /**
   * Appends a message even if the mailbox is full: ticks, notices of completed writes, other
   * messages that must not be lost. Each sender has at most one of a kind under way to an FSM,
   * which bounds them.
   */
  forceSend(message: M): "sent" | "closed" {
    if (this.isClosed) return "closed";
    this.queue.push(message);
    this.wake();
    return "sent";
  }

  /** Wakes an FSM that waits for an event; false when it is closed. Events are not counted. */
  resume(): boolean {
    if (this.isClosed) return false;
    this.resumed = true;
    this.wake();
    return true;
  }

  /**
   * Refuses messages from now on. An idle FSM is freed at once, with what it left unread; an owned
   * one first gets what was accepted.
   */
  close(): void {
    if (this.isClosed) return;
    if (this.state.drop()) this.free();
  }

  /** For the owner: the next message. */
  shift(slot: Slot<F, M>): M | undefined {
    assert(slot === this.slot && this.isOwned, "only the owner of an FSM takes its messages");
    return this.queue.shift();
  }

  /** For the owner: events up to now are seen by the poll that begins. */
  acknowledgeResume(): void {
    this.resumed = false;
  }

  /**
   * For the owner: gives the FSM back, which has seen all but `progress` messages. "retaken": more
   * came since, and nobody else would wake the FSM, because it was owned when they came; the
   * caller keeps it. Without this check they would wait for the next unrelated message.
   */
  release(progress: number): ReleaseResult {
    const waiting = this.queue.length;
    assert(progress >= 0 && progress <= waiting, "progress counts messages that still wait");
    if (waiting !== progress || this.resumed) return "retaken";
    if (this.state.release()) return "released";
    this.free();
    return "dropped";
  }

  /** For the owner, at shutdown: frees a closed FSM whatever it has not read. */
  abandon(): void {
    assert(this.isClosed, "only a closed FSM is abandoned");
    this.free();
  }

  private wake(): void {
    if (this.state.take()) this.options.schedule(this.slot);
  }

  private free(): void {
    const dropped = this.queue.toArray();
    this.queue.clear();
    this.options.onDrop(this.slot.fsm, dropped);
  }
}
