/**
 * Finds a job such that the result is still valid at commit time. A call's own transaction has a fresh snapshot, which
 * is enough. A caller's may be old, so it locks the pointer and reads the latest version.
 *
 * Invariant: while its pointer is locked, a job can only go from waiting to running.
 */
import { BYTES } from "../coding.js";
import { KeyReads } from "../txn/key_reads.js";
import type { ReadView } from "../txn/own_reads.js";
import { innerOf, type Transaction } from "../txn/transaction.js";
import { JobFinder, type JobName, type Located } from "./finder.js";
import type { CallScope, Jobs } from "./jobs.js";
import { decodePointer, type Pointer } from "./layout.js";

class LatestReads extends KeyReads {
  readonly #view: ReadView;

  constructor({ context }: Jobs, view: ReadView) {
    super(BYTES, context.parts, () => undefined);
    this.#view = view;
  }

  protected override readView(): ReadView {
    return this.#view;
  }
}

export class LockingFinder {
  readonly #jobs: Jobs;
  readonly #txn: Transaction;
  readonly #scope: CallScope;

  constructor(jobs: Jobs, txn: Transaction, scope: CallScope) {
    this.#jobs = jobs;
    this.#txn = txn;
    this.#scope = scope;
  }

  async pointerOf(key: string): Promise<Pointer | undefined> {
    const { operation, txn } = this.#scope;
    const pointer = this.#jobs.layout.key("job-key", key);
    return decodePointer(await (txn?.getForUpdate(pointer, operation) ?? this.#txn.get(pointer)));
  }

  /** Returns a job that waits or runs. */
  async find(name: JobName): Promise<Located | undefined> {
    const { operation, txn } = this.#scope;
    if (txn !== undefined && "key" in name) await txn.lockKeys([this.#jobs.layout.key("job-key", name.key)], operation);
    const present = txn && new LatestReads(this.#jobs, await innerOf(txn).presentView(operation));
    const finder = new JobFinder(this.#jobs, present ?? this.#txn);
    return "key" in name ? finder.holderOf(name.key) : finder.living(name.id);
  }

  /** As find(), and deletes the job if it waits. */
  async take(name: JobName): Promise<Located | undefined> {
    const [txn, { operation }] = [this.#txn, this.#scope];
    for (;;) {
      const found = await this.find(name);
      if (found?.section !== "waiting") return found;
      // An optimistic delete conflicts with a worker's claim. A pessimistic one would miss that conflict.
      if (txn.isPessimistic) {
        // The pointer first, as in a call by key.
        if ("id" in name && found.job.key !== undefined) await this.pointerOf(found.job.key);
        if ((await txn.getForUpdate(found.key, operation)) === undefined) continue;
      }
      await txn.delete(found.key, operation);
      return found;
    }
  }
}
