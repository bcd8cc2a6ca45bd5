/** The transport of a link: a message port, a socket, or a pair of ends within one thread. */
import { setImmediate } from "../../base/timers/index.js";

/** A listener is only called asynchronously, and never after the pipe's close(). */
export interface PipeListener {
  /** The listener may keep the batch. */
  onBatch(batch: Buffer): void;
  /** The other end is gone. */
  onEnd(why: string): void;
}

/** Carries batches of bytes in both directions, whole and in order. */
export interface Pipe {
  /** The pipe takes ownership of the batch. */
  send(batch: Buffer): void;
  /** Called once, before the first batch is sent. */
  listen(listener: PipeListener): void;
  /** Sets whether the pipe keeps the process alive. */
  hold(isHeld: boolean): void;
  close(): void;
}

/** Returns the two ends of a pipe within one thread. */
export function pipePair(): readonly [Pipe, Pipe] {
  const listeners: (PipeListener | undefined)[] = [undefined, undefined];
  const end = (own: number, other: number): Pipe => ({
    send: (batch) => void setImmediate(() => listeners[other]?.onBatch(batch)),
    listen: (listener) => {
      listeners[own] = listener;
    },
    hold: () => {},
    close: () => {
      listeners[own] = undefined;
      setImmediate(() => listeners[other]?.onEnd("the link was closed"));
    },
  });
  return [end(0, 1), end(1, 0)];
}
