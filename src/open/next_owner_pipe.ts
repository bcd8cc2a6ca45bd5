/** The pipe to the next owner of a directory. Calls wait in it until there is one, and spend no retries. */
import { MIB } from "../base/index.js";
import type { Pipe, PipeListener } from "../rpc/link/index.js";

/** A batch that finds more than this waiting ends the pipe; the client then repeats its calls. */
const WAITING_BYTES_MAX = 64 * MIB;

export interface NextOwnerPipeEvents {
  /** A batch waits. */
  onNeed(): void;
  /** The pipe is over, and the link has failed its calls. */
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

  /** Goes on over `pipe`, beginning with what has waited. */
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

  /** Fails the calls that have no answer yet. */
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
