/**
 * The program's side of the thread that runs its stores (src/node/thread). The thread starts with the first store and
 * then stays, so that later stores open at once. The thread never keeps the process alive; each client's port does.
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

/** One client's reference to a node. The node stops when its last lease is released. */
export interface Lease {
  readonly pipe: Pipe;
  readonly keyMode: Extract<FromNode, { kind: "opened" }>["keyMode"];
  /** Fires with the cause when the node has failed. */
  readonly failed: AbortSignal;
  /** Returns a pass with which another thread can connect to the node's IPC server. */
  readonly pass: () => Promise<Pass>;
  /** Resolves when the directory is free, or at once if other clients still use it. Idempotent. */
  readonly release: () => Promise<void>;
}

/**
 * All copies of this package share the thread, and therefore its open directories. The thread is stored on Node's
 * Worker class rather than on globalThis, because Jest gives each test file its own globals.
 */
const THREAD = Symbol.for(`rutile ${VERSION} thread`);
const registry = Worker as { [THREAD]?: Thread | undefined };

function startThread(): Thread {
  guardExit();
  const worker = startWorker(new URL("../node/thread/main.js", import.meta.url));
  const forget = (): void => {
    if (registry[THREAD] === worker) registry[THREAD] = undefined;
  };
  // Each client adds listeners, so their number is unlimited.
  worker.setMaxListeners(0).on("error", forget).on("exit", forget).unref();
  return worker;
}

function threadFailure(cause: unknown): TikvError {
  const text = `the store's thread is not running: ${errorMessage(cause)}`;
  return new TikvError("RUTILE:Client:StoreUnavailable", text, { cause });
}

function sharedThread(): Thread {
  try {
    registry[THREAD] ??= startThread();
  } catch (error) {
    throw threadFailure(error);
  }
  return registry[THREAD];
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

/** One client's message channel to the thread. */
class NodePort {
  readonly opened: Promise<Lease>;
  private readonly worker = sharedThread();
  private readonly channel = new MessageChannel();
  private readonly pipe = new PortPipe<FromNode>(this.channel.port1, (it) => this.onMessage(it));
  private readonly failure = new AbortController();
  private readonly ended: Promise<void>;
  private onOpened = (_lease: Lease): void => {};
  private onEnded = (): void => {};
  private onPass = (_response: Pass | SentError): void => {};
  private onCaughtUp = (_isDone: boolean): void => {};
  private cancelExitCatchUp = (): void => {};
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
    // The thread closes a port only by exiting. Keep the process alive until the thread's error or exit event says why.
    this.channel.port1.on("close", () => this.isOver || this.worker.ref());
  }

  requestLease(wanted: Pick<LeaseRequest, "clock" | "isReadOnly" | "keys" | "path">): void {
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

  /** Closes the port, which the thread treats as a release. */
  end(failure?: Error): void {
    if (failure !== undefined) this.failure.abort(failure);
    this.isOver = true;
    this.cancelExitCatchUp();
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
      this.onPass = (response) => {
        if ("key" in response) return resolve(response);
        // The failure is not cached, because the socket may open at the next attempt.
        this.passing = undefined;
        reject(errorOf(response));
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
          this.cancelExitCatchUp = catchUpAtExit({ log, catchUp, requests: () => pipe.batchesSent });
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
  /** Called when a program asks for the directory. A node with this callback admits no guests. */
  readonly makeWay?: (() => void) | undefined;
  /** The caller must refuse writes, because the node would not store them. */
  readonly isReadOnly?: boolean;
  readonly clock?: LeaseRequest["clock"];
}

/** Returns a lease on the node of `path`. Starts the node unless it is already running. Throws TikvError. */
export async function leaseNode(
  path: string,
  keys: LeaseRequest["keys"],
  log: Logger,
  { clock, isReadOnly = false, makeWay, signal }: LeaseOptions = {},
): Promise<Lease> {
  const absolute = path === IN_MEMORY ? "" : resolve(path);
  const port = new NodePort(log, makeWay);
  const abort = (): void => port.end(new TikvError("RUTILE:Client:Aborted", "aborted", { cause: signal?.reason }));
  port.requestLease({ path: absolute, keys, isReadOnly, clock });
  if (signal) onAbort(signal, abort);
  return port.opened.finally(() => signal && offAbort(signal, abort));
}
