/**
 * Finds one job by its id or its key. A pointer only shortens the search: workers of older versions, an undo and an
 * import move and end jobs without updating it. So a key is taken only while its job can be found.
 */
import { JOB_ID } from "../records/recognize.js";
import type { KeyReads } from "../txn/key_reads.js";
import type { Jobs } from "./jobs.js";
import { addedMsOf, decodeJob, decodePointer, type Pointer, type StoredJob } from "./layout.js";
import { namedValue, pairsIn, valueIn } from "./sections.js";

export type JobName = { readonly id: string } | { readonly key: string };

/** A job, and the key under which it is stored. */
export interface Located {
  readonly section: "waiting" | "active" | "failed";
  readonly key: Uint8Array;
  readonly job: StoredJob;
}

export function located(section: Located["section"], key: Uint8Array, stored: Uint8Array, spareId = ""): Located {
  return { section, key, job: decodeJob(stored, () => spareId) };
}

export class JobFinder {
  readonly #jobs: Jobs;
  readonly #txn: KeyReads;

  constructor(jobs: Jobs, txn: KeyReads) {
    this.#jobs = jobs;
    this.#txn = txn;
  }

  async any(name: JobName): Promise<Located | undefined> {
    if ("key" in name) return this.holderOf(name.key);
    return (await this.failed(name.id)) ?? (JOB_ID.test(name.id) ? this.living(name.id) : undefined);
  }

  /** Returns the waiting or active job that has a key. */
  async holderOf(key: string): Promise<Located | undefined> {
    const pointer = decodePointer(await namedValue(this.#txn, this.#jobs.layout.key("job-key", key)));
    return pointer && ((await this.#pointedAt(pointer)) ?? this.living(pointer.job));
  }

  async failed(id: string): Promise<Located | undefined> {
    const key = this.#jobs.layout.key("failed", id);
    const stored = await valueIn(this.#txn, this.#jobs.layout.failed, key);
    return stored && located("failed", key, stored, id);
  }

  /** Returns a job that waits or runs. It reads the jobs that are due before it, and all if there is none. */
  async living(id: string): Promise<Located | undefined> {
    const running = (await this.active()).find(({ job }) => job.id === id);
    if (running !== undefined) return running;
    const { layout } = this.#jobs;
    const addedMs = addedMsOf(id);
    // Only an undo or an import makes a job due before it was added.
    for (const range of [layout.dueBetween(addedMs, Infinity), layout.dueBetween(0, addedMs)]) {
      for await (const { key, value } of pairsIn(this.#txn, range)) {
        const found = located("waiting", key, value);
        if (found.job.id === id) return found;
      }
    }
    return undefined;
  }

  /** Returns all jobs that workers have taken. */
  async active(): Promise<Located[]> {
    return (await this.#jobs.claims(this.#txn)).map(({ key, value }) => located("active", key, value));
  }

  async #pointedAt({ dueMs, job: id, place }: Pointer): Promise<Located | undefined> {
    const key = this.#jobs.layout.key("waiting", dueMs, place);
    const stored = await this.#txn.get(key);
    const found = stored && located("waiting", key, stored);
    return found?.job.id === id ? found : undefined;
  }
}
