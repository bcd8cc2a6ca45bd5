/** Reads pairs from a file or a pipe and writes them into a cluster. */

import { createReadStream } from "node:fs";
import { rm, stat } from "node:fs/promises";
import { type ErrorCode, errorMessage, rethrowAssertion, TikvError, ToolError } from "../../base/index.js";
import { replaceFile } from "../../base/os/index.js";
import type { BulkWrites } from "../../client/internal.js";
import { type InputFile, isOrdinary, readJsonObject } from "../../engine/external_storage/index.js";
import {
  type ColumnChoice,
  DataError,
  type DataPair,
  type FormatName,
  fileDecoder,
  placeText,
  type Totals,
} from "./format/index.js";
import { ImportQueue } from "./import_queue.js";
import { JobsLast } from "./jobs_last.js";
import type { ProgressLine } from "./progress.js";
import type { QueuePauses } from "./queue_pauses.js";
import type { Writer } from "./sides.js";
import { noTotals, withPairs } from "./totals.js";

const READ = { highWaterMark: 256 * 1024 };
const JOBS_WRITTEN = "the jobs of the file were written, and a second import of it would run them again";

export interface ImportPlan {
  readonly path: string;
  /** With it, `path` is only the name in messages. */
  readonly input?: InputFile | undefined;
  /** Undefined: the content and the name of the file decide. */
  readonly format: FormatName | undefined;
  readonly columns?: ColumnChoice;
  /** Identifies the import and its cluster; undefined: it starts over after a kill. */
  readonly identity: string | undefined;
  /** Undefined: the file is only read and checked. */
  readonly writer: Writer | undefined;
  /** With it, the queues of the file's jobs and schedules are paused before those are written. */
  readonly pauses?: QueuePauses;
  /**
   * With it, the import ends the writes to collections before it writes jobs. Otherwise its caller must. The caller
   * reports what finish() returns.
   */
  readonly collections?: { readonly bulk: BulkWrites; finish(): Promise<readonly Error[]> };
  /** Returns the pairs as they are written. Throws DataError if the cluster cannot hold them. */
  readonly prepare: (pairs: readonly DataPair[]) => readonly DataPair[] | Promise<readonly DataPair[]>;
  /** Reads as much of a file as it needs before any pair is written. A pipe cannot be read twice, so it is left out. */
  readonly preview?: (pairs: AsyncIterable<readonly DataPair[]>) => Promise<void>;
  /** Whether the totals get a `hash`, which costs a call for each pair. */
  readonly isHashed?: boolean;
  readonly saveMs: number;
  readonly progress: ProgressLine;
  readonly note: (text: string) => void;
}

/** Beside the file: how many pairs of it are written, and whether its jobs have been begun. */
class Journal {
  private savedMs = Date.now();
  private isBroken = false;
  private hasJobs = false;

  private constructor(
    /** Undefined: the import cannot be resumed. */
    private readonly path: string | undefined,
    private readonly identity: string,
    private readonly plan: Pick<ImportPlan, "note" | "saveMs">,
    readonly written: number,
  ) {}

  static async open(plan: ImportPlan): Promise<Journal> {
    const { identity, note, path, writer } = plan;
    if (writer === undefined || identity === undefined || !(await isOrdinary(path))) {
      return new Journal(undefined, "", plan, 0);
    }
    const { mtimeMs, size } = await stat(path);
    // A count holds only for one order of the pairs. Up to 0.8.0, some jobs could come earlier.
    const own = `${identity} ${size} ${mtimeMs} all jobs last`;
    const file = `${path}.import.json`;
    const found = (await readJsonObject(file)) as { identity?: string; written?: number; hasJobs?: boolean };
    if (found?.identity === own && found.hasJobs === true) {
      // Nothing tells which of them have run, and the pairs that they have changed could be written over.
      const fix = `stop the workers of its queues, delete ${file}, and import it again`;
      throw new ToolError(`an earlier import of ${path} ended among its jobs, and some may have run; ${fix}`);
    }
    const written = found?.identity === own ? (found.written ?? 0) : 0;
    if (written > 0) note(`resuming after ${written} pairs`);
    return new Journal(file, own, plan, written);
  }

  beginJobs(written: number): Promise<void> {
    this.hasJobs = true;
    return this.save(written, true);
  }

  async save(written: number, isLast = false): Promise<void> {
    if (this.path === undefined || this.isBroken) return;
    if (!isLast && Date.now() - this.savedMs < this.plan.saveMs) return;
    try {
      await replaceFile(this.path, JSON.stringify({ identity: this.identity, written, hasJobs: this.hasJobs }), {
        takesAnyFolder: true,
      });
    } catch (error) {
      rethrowAssertion(error);
      this.isBroken = true;
      this.plan.note(`if this import is killed, it starts over: ${errorMessage(error)}`);
    }
    this.savedMs = Date.now();
  }

  async end(): Promise<void> {
    if (this.path !== undefined && !this.isBroken) await rm(this.path, { force: true });
  }
}

const sizeOf = ({ key, value }: DataPair): number => key.length + value.length;

/**
 * The errors by which a write is refused for what it holds. Each has a measure by which the pair
 * that caused it is the greatest of its batch, or undefined if any pair may have.
 */
const REFUSALS: Partial<Record<ErrorCode, ((pair: DataPair) => number) | undefined>> = {
  "KV:Storage:KeyTooLarge": ({ key }) => key.length,
  "KV:Raftstore:EntryTooLarge": sizeOf,
  "KV:Storage:TtlNotEnabled": ({ expires }) => expires,
  "RUTILE:Client:InvalidArgument": undefined,
  "RUTILE:Client:Refused": undefined,
};

/** Returns a refusal of `pairs` with their place in the file, and any other error as it is. */
function placed(error: unknown, pairs: readonly DataPair[]): unknown {
  if (!(error instanceof TikvError) || !(error.code in REFUSALS)) return error;
  const measure = REFUSALS[error.code];
  const ordered = pairs.toSorted((a, b) => (a.line ?? 0) - (b.line ?? 0) || (a.item ?? 0) - (b.item ?? 0));
  const suspects = measure
    ? [ordered.reduce((a, b) => (measure(b) > measure(a) ? b : a))]
    : [ordered[0] ?? {}, ordered.at(-1) ?? {}];
  const where = [...new Set(suspects.map(placeText))].join(" to ");
  return new TikvError(error.code, `${where}: ${error.message}`, { cause: error });
}

function placing(writer: Writer): Writer {
  return {
    get most() {
      return writer.most;
    },
    get expired() {
      return writer.expired;
    },
    // Assertions: it is passed on as it is.
    write: (pairs) => writer.write(pairs).catch((error) => Promise.reject(placed(error, pairs))),
  };
}

/** Returns the size of an ordinary file, and undefined for a pipe. */
async function sizeOfFile(path: string): Promise<number | undefined> {
  if (path === "-") return undefined;
  const found = await stat(path);
  if (!found.isDirectory()) return found.isFile() ? found.size : undefined;
  throw new DataError(`${path} is a directory; to read a backup, use rutile ctl restore`);
}

/** Returns the totals of the whole file. Throws DataError, which names the file and the place. */
export async function importPairs(plan: ImportPlan): Promise<Totals> {
  const { collections, columns, format, input, note, path, pauses, progress, writer } = plan;
  const size = input?.size ?? (await sizeOfFile(path));
  const journal = await Journal.open(plan);
  const queue = writer && new ImportQueue(placing(writer));
  let readBytes = 0;
  const count = async function* (): AsyncGenerator<Uint8Array> {
    // On macOS, all readers of /dev/stdin share one position, which a preview would move.
    const from = size === undefined ? READ : { ...READ, start: 0 };
    const chunks = input?.chunks() ?? (path === "-" ? process.stdin : createReadStream(path, from));
    for await (const chunk of chunks) {
      readBytes += (chunk as Uint8Array).length;
      yield chunk as Uint8Array;
    }
  };
  let totals = noTotals(plan.isHashed);
  const nowSeconds = Math.floor(Date.now() / 1000);
  let foundExpired = 0;
  let isTxn: boolean | undefined;
  let knownLeft = journal.written;
  const put = async (into: ImportQueue, pairs: readonly DataPair[]): Promise<void> => {
    // Records may have waited in memory, or their collection may have been dropped since. So they are written again,
    // and so is all that follows.
    const counted = pairs.slice(0, knownLeft);
    const first = counted.findIndex((pair) => pair.isTxn === true && collections?.bulk.covers(pair));
    const known = first < 0 ? counted.length : first;
    knownLeft = first < 0 ? knownLeft - known : 0;
    into.skip(known);
    if (first >= 0)
      note(`pair ${into.written + 1} belongs to a collection, so all pairs from there on are written again`);
    for (const pair of pairs.slice(known)) {
      // A raw and a transactional pair may have the same key, and they have different writers.
      if (pair.isTxn !== isTxn) await into.end();
      isTxn = pair.isTxn;
      await into.put(pair);
    }
    await journal.save(into.written);
  };
  using jobs = new JobsLast();
  try {
    if (size !== undefined) {
      await plan.preview?.(fileDecoder(path, format, nowSeconds, { ...columns, note: () => {} })(count()));
      readBytes = 0;
    }
    const decode = fileDecoder(path, format, nowSeconds, { ...columns, note });
    for await (const found of decode(count())) {
      const pairs = await plan.prepare(found);
      totals = withPairs(totals, pairs);
      for (const { expires } of pairs) if (expires > 0 && expires <= nowSeconds) foundExpired++;
      if (queue !== undefined) await put(queue, jobs.pass(pairs));
      progress.show(totals, () => size && readBytes / size);
    }
    if (queue !== undefined) {
      await queue.end();
      const unfit = (await collections?.finish()) ?? [];
      if (jobs.count > 0) await journal.beginJobs(queue.written);
      for (const batch of jobs.batches()) {
        for (const job of batch) pauses?.add(job);
        await pauses?.begin();
        await put(queue, batch);
      }
      await queue.end();
      if (unfit.length > 0 && jobs.count > 0) note(JOBS_WRITTEN);
    }
  } catch (error) {
    if (!(error instanceof DataError)) {
      if (queue !== undefined) await journal.save(queue.written, true);
      throw error;
    }
    await queue?.end();
    const except = collections?.bulk.isBehind ? ", except for records that do not fit their collection" : "";
    const written = queue?.written ? ` (${queue.written} pairs before it were written${except})` : "";
    throw new DataError(`${path === "-" ? "standard input" : path}: ${error.message}${written}`);
  }
  await journal.end();
  const expired = writer?.expired ?? foundExpired;
  if (expired > 0) plan.note(`${expired} of the pairs have expired and are skipped`);
  return totals;
}
