/** What the queues of one client share. It ends their workers with the client. */
import { RecentMap } from "../../base/index.js";
import { offAbort, onAbort } from "../../base/timers/index.js";
import { decodeArrayKey, type KeyPart } from "../../format/codec/index.js";
import { isArrayKey, toKeyBytes, toWireKey } from "../arguments.js";
import { type ClientError, closedError, invalidArgument } from "../errors.js";
import { sectionIn } from "../records/collection_sections.js";
import { NAMELESS } from "../records/presence.js";
import { KeyLatches } from "../txn/order/latches.js";
import { reservedError } from "../txn/plain_writes.js";
import type { Transactions } from "../txn/transactions.js";
import type { KeyLike } from "../types.js";
import { Watches } from "../watch/watches.js";
import { AddOrder } from "./add_order.js";
import { type Common, Jobs } from "./jobs.js";
import { QueueLayout } from "./layout.js";
import type { QueueWorker } from "./types.js";
import type { WorkerSetup } from "./worker/attempts.js";
import { OpenWorker } from "./worker/worker.js";

/** Leaves room in a key for the parts that follow the name. */
const NAME_BYTES_MAX = 1024;
const BOOKMARKS_MAX = 256;

export class Queues {
  readonly #transactions: Transactions;
  readonly #common: Common;
  readonly #workers = new Set<OpenWorker>();
  /** Separate from the client's own watches, which are on raw pairs after connect(). */
  #watches: Watches | undefined;
  #isClosed = false;

  constructor(transactions: Transactions, presence = NAMELESS) {
    let serial = 0;
    const { pendingMax } = transactions.machinery.context.options;
    this.#transactions = transactions;
    this.#common = {
      transactions,
      presence,
      latches: new KeyLatches(pendingMax),
      addOrder: new AddOrder(pendingMax),
      bookmarks: new RecentMap(BOOKMARKS_MAX),
      nextSerial: () => serial++,
    };
  }

  /** Throws InvalidArgument. */
  jobsOf(name: KeyLike): Jobs {
    const { mode } = this.#transactions.machinery.context.parts;
    const what = "the queue's name";
    // A string becomes a part of an array here, so it may have any bytes.
    if (toWireKey(mode, toKeyBytes(what, name), what).length > NAME_BYTES_MAX) {
      throw invalidArgument(`${what} has more than ${NAME_BYTES_MAX} bytes`);
    }
    const parts = decodeArrayKey(toKeyBytes(what, isArrayKey(name) ? name : [name as KeyPart]));
    const collection = sectionIn(parts as KeyPart[])?.name;
    if (collection !== undefined) throw reservedError(what, collection, "Choose another name.");
    return new Jobs(new QueueLayout(parts as KeyPart[]), this.#common);
  }

  /** Throws ReadOnly. */
  checkWritable(): void {
    this.#transactions.checkWritable();
  }

  /** Throws Closed, ReadOnly. */
  startWorker(setup: WorkerSetup, signal: AbortSignal | undefined): QueueWorker {
    if (this.#isClosed) throw closedError();
    this.checkWritable();
    this.#watches ??= new Watches(this.#transactions);
    const worker = new OpenWorker(setup, this.#watches);
    const beginClose = (): void => worker.close();
    this.#workers.add(worker);
    if (signal?.aborted) beginClose();
    else if (signal) onAbort(signal, beginClose);
    const closed = worker.closed.finally(() => {
      this.#workers.delete(worker);
      if (signal) offAbort(signal, beginClose);
    });
    const close = (): Promise<void> => {
      beginClose();
      return closed;
    };
    return { closed, close, [Symbol.asyncDispose]: close };
  }

  /** Ends all workers with `reason`. */
  abort(reason: ClientError): void {
    this.#watches?.abort(reason);
  }

  /**
   * Gives the workers closeTimeoutMs to finish, then aborts their handlers, then calls `closeRest`. Without workers, it
   * calls `closeRest` at once.
   */
  async closeBefore(closeRest: () => Promise<void>): Promise<void> {
    this.#isClosed = true;
    if (this.#workers.size > 0) {
      const { options, parts } = this.#transactions.machinery.context;
      const cancel = parts.time.after(options.closeTimeoutMs, () => {
        for (const worker of this.#workers) worker.recall();
      });
      for (const worker of this.#workers) worker.close();
      // Assertions: `closed` rejects for the owner of the worker.
      await Promise.allSettled([...this.#workers].map(({ closed }) => closed));
      cancel();
    }
    return closeRest();
  }
}
