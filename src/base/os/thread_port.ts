/**
 * How a thread and its starter talk. They have a channel of their own, because `parentPort` is not theirs alone: under
 * `node --watch`, Node posts a message there for each module that a thread loads, and a preload may post anything.
 */
import { EventEmitter } from "node:events";
import {
  type MessagePort,
  receiveMessageOnPort,
  type Transferable,
  type Worker,
  workerData,
} from "node:worker_threads";
import { assert } from "../index.js";

/** What a thread gets from its starter. */
export interface ThreadStart<Data> {
  readonly port: MessagePort;
  readonly data: Data;
}

/** For the program of a thread that `startWorker` has started. */
export function starter<Data = undefined>(): ThreadStart<Data> {
  assert(workerData?.port !== undefined, "this program is a thread");
  return workerData;
}

interface ThreadEvents<Message> {
  message: [message: Message];
  error: [error: Error];
  exit: [code: number];
}

/** The starter's side of a thread. As with a Worker, all that a thread has posted arrives before its error or exit. */
export class Thread<Message = unknown> extends EventEmitter<ThreadEvents<Message>> {
  constructor(
    private readonly worker: Worker,
    private readonly port: MessagePort,
  ) {
    super();
    // Only the worker keeps the process alive, and while it does, the port delivers.
    port.on("message", (message: Message) => this.emit("message", message)).unref();
    worker.on("error", (error: Error) => {
      this.deliverRest();
      this.emit("error", error);
    });
    worker.on("exit", (code) => {
      this.deliverRest();
      port.close();
      this.emit("exit", code);
    });
  }

  postMessage(message: unknown, transfer?: readonly Transferable[]): void {
    this.port.postMessage(message, transfer as Transferable[]);
  }

  ref(): void {
    this.worker.ref();
  }

  unref(): void {
    this.worker.unref();
  }

  terminate(): Promise<number> {
    return this.worker.terminate();
  }

  private deliverRest(): void {
    for (let next = receiveMessageOnPort(this.port); next !== undefined; next = receiveMessageOnPort(this.port))
      this.emit("message", next.message);
  }
}
