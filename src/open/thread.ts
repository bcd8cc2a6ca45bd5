/**
 * The program's side of the thread that runs its stores (src/node/thread). The thread starts with the
 * first of them and then stays, so that the next one opens at once. It never keeps the process alive:
 * the port of each client does that.
 */
import { resolve } from "node:path";
import { MessageChannel, Worker } from "node:worker_threads";
import { errorMessage, type Logger, NULL_LOGGER, rethrowAssertion, TikvError, VERSION } from "../base/index.js";
import { guardExit, startWorker, type Thread } from "../base/os/index.js";
import { offAbort, onAbort } from "../base/timers/index.js";
import { invalidArgument } from "../client/internal.js";
import type { FromNode, LeaseRequest, SentError, ToNode } from "../node/internal.js";
import type { Pass } from "../rpc/ipc/index.js";
import { type Pipe, PortPipe } from "../rpc/link/index.js";
import { IN_MEMORY } from "./target.js";
import { catchUpAtExit, warnProgram } from "./warnings.js";

/** One client's share of a node. */
export interface Lease {
  readonly pipe: Pipe;
  readonly keyMode: Extract<FromNode, { kind: "opened" }>["keyMode"];
  /** Fires with the cause when the node has failed. */
  readonly failed: AbortSignal;
  /** Returns what lets another thread through the node's IPC server. */
  readonly pass: () => Promise<Pass>;
  /** Resolves when the directory is free, unless other clients have it. Idempotent. */
  readonly release: () => Promise<void>;
}

/**
 * Copies of this package share the thread, and so their directories. They find it on a class of Node:
 * Jest gives each test file globals of its own.
 */
const THREAD = Symbol.for(`rutile ${VERSION} thread`);
const shelf = Worker as { [THREAD]?: Thread | undefined };

function startThread(): Thread {
  guardExit();
  const worker = startWorker(new URL("../node/thread/main.js", import.meta.url));
  const forget = (): void => {
    if (shelf[THREAD] === worker) shelf[THREAD] = undefined;
  };
  // Each client listens.
  worker.setMaxListeners(0).on("error", forget).on("exit", forget).unref();
  return worker;
}

function threadFailure(cause: unknown): TikvError {
  const text = `the store's thread is not running: ${errorMessage(cause)}`;
  return new TikvError("RUTILE:Client:StoreUnavailable", text, { cause });
}

function theThread(): Thread {
  try {
    shelf[THREAD] ??= startThread();
  } catch (error) {
    throw threadFailure(error);
  }
  return shelf[THREAD];
}

function errorOf({ code, message, stack }: SentError): TikvError {
  return Object.assign(new TikvError(code ?? "RUTILE:Client:StoreUnavailable", message), { stack });
}

let hasWarned = false;

function warnOnce(warning: string | undefined): void {
  if (warning === undefined || hasWarned) return;
  hasWarned = true;
  warnProgram(warning);
}

/** The conversation of one client with the thread. */
class NodePort {
  readonly opened: Promise<Lease>;
  private readonly worker = theThread();
  private readonly channel = new MessageChannel();
  private readonly pipe = new PortPipe<FromNode>(this.channel.port1, (it) => this.onMessage(it));
  private readonly failure = new AbortController();
  private readonly ended: Promise<void>;
  private onOpened = (_lease: Lease): void => {};
  private onEnded = (): void => {};
  private onPass = (_answer: Pass | SentError): void => {};
  private onCaughtUp = (_isDone: boolean): void => {};
  private forgetAtExit = (): void => {};
  private passing: Promise<Pass> | undefined;
  private isOver = false;

  constructor(
    private readonly log: Logger,
    private readonly makeWay: (() => void) | undefined,
  ) {
    const { signal } = this.failure;
    this.opened = new Promise((resolve, reject) => {
      this.onOpened = resolve;
      signal.addEventListener("abort", () => reject(signal.reason));
    });
    this.ended = new Promise((resolve) => {
      this.onEnded = resolve;
    });
    this.worker.on("error", this.onGone).on("exit", this.onExit);
    // The thread closes a port only by ending. The process must stay to hear why.
    this.channel.port1.on("close", () => this.isOver || this.worker.ref());
  }

  ask(wanted: Pick<LeaseRequest, "clock" | "isReadOnly" | "keys" | "path">): void {
    const port = this.channel.port2;
    const request: LeaseRequest = {
      port,
      ...wanted,
      wantsLog: this.log !== NULL_LOGGER,
      makesWay: this.makeWay !== undefined,
    };
    try {
      this.worker.postMessage(request, [port]);
    } catch (error) {
      rethrowAssertion(error);
      this.end(invalidArgument(`config: ${errorMessage(error)} Use strings, numbers or booleans`));
    }
  }

  /** Closes the port, which the thread takes for a release. */
  end(failure?: Error): void {
    if (failure !== undefined) this.failure.abort(failure);
    this.isOver = true;
    this.forgetAtExit();
    this.onCaughtUp(false);
    this.worker.off("error", this.onGone).off("exit", this.onExit);
    this.channel.port1.close();
    this.onEnded();
  }

  private readonly onGone = (cause: unknown): void => this.end(threadFailure(cause));
  private readonly onExit = (code: number): void => this.onGone(`it exited with code ${code}`);

  private readonly release = (): Promise<void> => {
    if (!this.isOver) {
      this.pipe.hold(true);
      this.channel.port1.postMessage({ kind: "release" } satisfies ToNode);
    }
    return this.ended;
  };

  private readonly pass = async (): Promise<Pass> => {
    this.failure.signal.throwIfAborted();
    this.passing ??= new Promise((resolve, reject) => {
      this.onPass = (answer) => {
        if ("key" in answer) return resolve(answer);
        // The socket may open at the next try.
        this.passing = undefined;
        reject(errorOf(answer));
      };
      void this.ended.then(() => reject(this.failure.signal.reason));
      this.channel.port1.postMessage({ kind: "pass" } satisfies ToNode);
    });
    return this.passing;
  };

  private readonly catchUp = (): Promise<boolean> =>
    new Promise((resolve) => {
      this.onCaughtUp = resolve;
      this.channel.port1.postMessage({ kind: "catchUp" } satisfies ToNode);
    });

  private onMessage(message: FromNode): void {
    const { catchUp, failure, log, pass, pipe, release } = this;
    switch (message.kind) {
      case "opened":
        if (this.log === NULL_LOGGER && this.makeWay === undefined) warnOnce(message.engineWarning);
        if (message.hasBackup && !this.isOver)
          this.forgetAtExit = catchUpAtExit({ log, catchUp, requests: () => pipe.batchesSent });
        this.onOpened({ pipe, keyMode: message.keyMode, failed: failure.signal, pass, release });
        return;
      case "failed":
        failure.abort(errorOf(message.error));
        void release();
        return;
      case "pass":
        this.onPass(message.answer);
        return;
      case "caughtUp":
        this.onCaughtUp(message.isDone);
        return;
      case "wanted":
        this.makeWay?.();
        return;
      case "released":
        this.end();
        return;
      case "log":
        if (log === NULL_LOGGER) warnProgram(message.message, message.fields);
        log[message.level](message.message, message.fields, message.error && errorOf(message.error));
    }
  }
}

export interface LeaseOptions {
  readonly signal?: AbortSignal | undefined;
  /** Called when a program wants the directory. With it, the node takes no guests. */
  readonly makeWay?: (() => void) | undefined;
  /** The caller must refuse writes: the node would forget them. */
  readonly isReadOnly?: boolean;
  readonly clock?: LeaseRequest["clock"];
}

/** Returns a share of the node on `path`, which starts unless it runs already. Throws TikvError. */
export async function leaseNode(
  path: string,
  keys: LeaseRequest["keys"],
  log: Logger,
  { clock, isReadOnly = false, makeWay, signal }: LeaseOptions = {},
): Promise<Lease> {
  const absolute = path === IN_MEMORY ? "" : resolve(path);
  const port = new NodePort(log, makeWay);
  const abort = (): void => port.end(new TikvError("RUTILE:Client:Aborted", "aborted", { cause: signal?.reason }));
  port.ask({ path: absolute, keys, isReadOnly, clock });
  if (signal) onAbort(signal, abort);
  return port.opened.finally(() => signal && offAbort(signal, abort));
}
