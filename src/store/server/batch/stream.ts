/**
 * One BatchCommands stream: frames and answers that wait for a turn, and the bounds that decide
 * whether the stream is read. Not here: what the frames mean (turn.ts).
 *
 * It drives the call below grpc-js's stream objects: `sendMessage` copies the bytes before it
 * returns, so they may be a view into linear memory.
 */
import type { ServerInterceptingCallInterface } from "@grpc/grpc-js";
import { assert } from "../../../base/index.js";
import { http2Stream } from "../../../rpc/grpc/index.js";
import { takenBytes } from "../../../rpc/net/index.js";
import type { ReadAccount } from "../admission/account.js";
import { type GrpcStatus, OK } from "../grpc_status.js";

/** Where a request came from, which is where its answer goes. */
export interface Origin {
  readonly stream: BatchStream;
  readonly idLow: number;
  readonly idHigh: number;
  readonly cmd: number;
}

/** An answer that waits for the next turn. */
export interface Completion {
  readonly origin: Origin;
  /** The encoded response message of the command; undefined = a Response without a command. */
  readonly body: Uint8Array | undefined;
  /** The rest of that message: a large value, which is not copied into `body`. */
  readonly value?: Uint8Array;
}

export function bytesOf({ body, value }: Completion): number {
  return (body?.length ?? 0) + (value?.length ?? 0);
}

/** Events that a stream reports to BatchCommands. */
export interface StreamEvents {
  /** The stream has frames or answers for the next turn. */
  wake(stream: BatchStream): void;
  /** Response bytes left the process; the stream may be readable again. */
  drained(stream: BatchStream): void;
  closed(stream: BatchStream): void;
}

export class BatchStream {
  private readonly call: ServerInterceptingCallInterface;
  private readonly events: StreamEvents;
  /** Frames in order of arrival; those before `head` are done. */
  private frames: Buffer[] = [];
  private head = 0;
  /** While `replay` runs: its frame, until that is taken. */
  private replayed: Buffer[] | undefined;
  private reading = false;
  private halfClosed = false;
  private closed = false;
  private finishing: GrpcStatus | undefined;
  private _pendingBytes = 0;
  private _inflight = 0;
  private _buffered = 0;
  private leftBytes = 0;
  /** Answers for the next turn, in order of completion. */
  completions: Completion[] = [];
  /** Whether the next turn has this stream in its list. */
  awake = false;

  /** `account` holds the bodies in `completions`, and the messages that have not left. */
  constructor(
    call: ServerInterceptingCallInterface,
    events: StreamEvents,
    readonly account: ReadAccount,
  ) {
    this.call = call;
    this.events = events;
  }

  get isClosed(): boolean {
    return this.closed;
  }

  /** For long reads: see Caller of storage. */
  get cancelled(): boolean {
    return this.closed;
  }

  /** Requests without an answer. */
  get inflight(): number {
    return this._inflight;
  }

  /** Response bytes that were handed to the connection and have not left yet. */
  get buffered(): number {
    return this._buffered;
  }

  /**
   * Bytes that the client has taken so far, including the sent part of a large message that is
   * under way.
   */
  get takenBytes(): number {
    return this.leftBytes + takenBytes(http2Stream(this.call));
  }

  /** Bytes of frames that wait for a turn. */
  get pendingBytes(): number {
    return this._pendingBytes;
  }

  /** Takes the call over. The last event of the stream is `closed`. */
  open(): void {
    this.call.start({
      onReceiveMetadata: () => this.events.drained(this),
      onReceiveMessage: this.onFrame,
      onReceiveHalfClose: () => {
        this.reading = false;
        this.halfClosed = true;
        this.endIfIdle();
      },
      onCancel: () => this.close(),
    });
  }

  /** Asks for the next message, unless one was asked for already or the stream takes no more. */
  read(): void {
    if (this.reading || this.halfClosed || this.closed || this.finishing !== undefined) return;
    this.reading = true;
    this.call.startRead();
  }

  /** Returns the frame `offset` places after the oldest one that is not done. */
  peek(offset: number): Buffer | undefined {
    return this.replayed === undefined ? this.frames[this.head + offset] : this.replayed[offset];
  }

  /** Marks the oldest frame as done; `requests` = the answers that it needs. */
  take(requests: number): void {
    this._inflight += requests;
    if (this.replayed?.pop() !== undefined) return;
    // A refused frame closes the stream, which forgets the frames that the turn has decoded after it.
    if (this.closed) return;
    const frame = this.frames[this.head];
    assert(frame !== undefined, "a frame is taken once");
    this._pendingBytes -= frame.length;
    this.head++;
    if (this.head === this.frames.length) {
      this.frames = [];
      this.head = 0;
    }
  }

  /** Shows `run` one frame alone, whose `requests` were taken before and have no answer. */
  replay(frame: Buffer, requests: number, run: () => void): void {
    this._inflight -= requests;
    this.replayed = [frame];
    run();
    assert(this.replayed.length === 0, "a turn takes its first frame");
    this.replayed = undefined;
  }

  /** Sends one message, whose bytes are copied before this returns. */
  send(message: Buffer, responses: number): void {
    this._inflight -= responses;
    assert(this._inflight >= 0, "each request is answered once");
    if (this.closed) return;
    const { length } = message;
    this._buffered += length;
    this.account.hold(length);
    this.call.sendMessage(message, () => {
      this._buffered -= length;
      this.account.release(length);
      this.leftBytes += length;
      this.events.drained(this);
    });
  }

  /** Drops `requests` answers of a stream that is closed. */
  drop(requests: number): void {
    this._inflight -= requests;
  }

  /** Queues an answer for the next turn and wakes the stream. */
  complete(completion: Completion): void {
    this.completions.push(completion);
    this.account.hold(bytesOf(completion));
    this.events.wake(this);
  }

  /** Removes the oldest `count` answers from the queue: a turn has taken them. */
  takeCompletions(count: number): void {
    const { account, completions } = this;
    for (let i = 0; i < count; i++) account.release(bytesOf(completions[i] as Completion));
    this.completions = completions.slice(count);
  }

  /** Ends the call at once; missing answers are dropped. */
  fail(status: GrpcStatus): void {
    if (this.closed) return;
    this.call.sendStatus(status);
    this.close();
  }

  /** Reads no more, and ends with `status` once all requests are answered. */
  finish(status: GrpcStatus): void {
    this.finishing ??= status;
    this.endIfIdle();
  }

  /** To be called after each turn that included this stream. */
  afterTurn(): void {
    this.endIfIdle();
  }

  private readonly onFrame = (message: Buffer): void => {
    this.reading = false;
    if (this.closed) return;
    this.frames.push(message);
    this._pendingBytes += message.length;
    this.events.wake(this);
    this.events.drained(this);
  };

  private endIfIdle(): void {
    const status = this.finishing ?? (this.halfClosed ? OK : undefined);
    if (status === undefined || this.closed) return;
    if (this._inflight > 0 || this.head < this.frames.length) return;
    this.call.sendStatus(status);
    this.close();
  }

  private close(): void {
    if (this.closed) return;
    this.closed = true;
    this.frames = [];
    this.head = 0;
    this._pendingBytes = 0;
    this.account.close();
    this.events.closed(this);
  }
}
