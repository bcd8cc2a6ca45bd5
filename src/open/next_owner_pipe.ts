/**
 * A pipe to the future owner of a directory. It buffers calls until there is an owner, so they spend no retries
 * meanwhile.
 */
import { MIB } from "../base/index.js";
import type { Pipe, PipeListener } from "../rpc/link/index.js";

/** If more than this is buffered, the next batch ends the pipe, and the client retries its calls. */
const WAITING_BYTES_MAX = 64 * MIB;

export interface NextOwnerPipeEvents {
  /** A batch was buffered, so an owner is needed. */
  onNeed(): void;
  /** The pipe has ended, and the link has failed its calls. */
  onLoss(): void;
}

export class NextOwnerPipe implements Pipe {
  private listener: PipeListener | undefined;
  private pipe: Pipe | undefined;
  private readonly waiting: Buffer[] = [];
  private waitingBytes = 0;
  private isHeld = true;
  private isClosed = false;

  constructor(private readonly events: NextOwnerPipeEvents) {}

  /** Forwards everything to `pipe` from now on, starting with the buffered batches. */
  connect(pipe: Pipe): void {
    if (this.isClosed) {
      pipe.close();
      return;
    }
    this.pipe = pipe;
    pipe.listen({
      onBatch: (batch) => this.listener?.onBatch(batch),
      onEnd: (why) => this.end(why),
    });
    pipe.hold(this.isHeld);
    for (const batch of this.waiting.splice(0)) pipe.send(batch);
  }

  /** Fails the calls in flight. */
  end(why: string): void {
    if (this.isClosed) return;
    this.listener?.onEnd(why);
    this.close();
    this.events.onLoss();
  }

  send(batch: Buffer): void {
    if (this.pipe !== undefined) {
      this.pipe.send(batch);
      return;
    }
    if (this.waitingBytes > WAITING_BYTES_MAX) {
      const giveUp = (): void => this.end("too many calls are waiting for an owner of the directory");
      void Promise.resolve().then(() => this.pipe ?? giveUp());
    }
    this.waiting.push(batch);
    this.waitingBytes += batch.length;
    this.events.onNeed();
  }

  listen(listener: PipeListener): void {
    this.listener = listener;
  }

  hold(isHeld: boolean): void {
    this.isHeld = isHeld;
    this.pipe?.hold(isHeld);
  }

  close(): void {
    if (!this.isClosed) this.pipe?.close();
    this.isClosed = true;
  }
}
