/** Reads pairs from a file or a pipe and writes them into a cluster. */
import { createReadStream } from "node:fs";
import { rm, stat } from "node:fs/promises";
import { errorMessage } from "../../base/index.js";
import { DataError, type DataPair, FORMATS, type FormatName, type Totals } from "./format/index.js";
import { isOrdinary, readJsonObject, replaceFile } from "./part_file.js";
import type { Progress } from "./progress.js";
import type { Writer } from "./sides.js";
import { NO_TOTALS, withPairs } from "./totals.js";
import { WriteQueue } from "./write_queue.js";

const READ = { highWaterMark: 256 * 1024 };

export interface ImportPlan {
  readonly path: string;
  readonly format: FormatName;
  /** Identifies the import and its cluster; undefined: it starts over after a kill. */
  readonly identity: string | undefined;
  /** Undefined: the file is only read and checked. */
  readonly writer: Writer | undefined;
  /** Returns the pairs as they are written. Throws DataError if the cluster cannot hold them. */
  readonly prepare: (pairs: readonly DataPair[]) => readonly DataPair[];
  readonly saveMs: number;
  readonly progress: Progress;
  readonly note: (text: string) => void;
}

/** Beside the file: how many pairs of it are written. */
class Journal {
  private savedMs = Date.now();
  private isBroken = false;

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
    const own = `${identity} ${size} ${mtimeMs}`;
    const file = `${path}.import.json`;
    const found = (await readJsonObject(file)) as { identity?: string; written?: number };
    const written = found?.identity === own ? (found.written ?? 0) : 0;
    if (written > 0) note(`goes on after ${written} pairs`);
    return new Journal(file, own, plan, written);
  }

  async save(written: number, isLast = false): Promise<void> {
    if (this.path === undefined || this.isBroken) return;
    if (!isLast && Date.now() - this.savedMs < this.plan.saveMs) return;
    try {
      await replaceFile(this.path, JSON.stringify({ identity: this.identity, written }));
    } catch (error) {
      this.isBroken = true;
      this.plan.note(`if this import is killed, it begins anew: ${errorMessage(error)}`);
    }
    this.savedMs = Date.now();
  }

  async end(): Promise<void> {
    if (this.path !== undefined && !this.isBroken) await rm(this.path, { force: true });
  }
}

/** Returns the totals of the whole file. Throws DataError, which names the file and the place. */
export async function importPairs(plan: ImportPlan): Promise<Totals> {
  const { format, path, progress, writer } = plan;
  const journal = await Journal.open(plan);
  const queue = writer && new WriteQueue(writer);
  const size = (await isOrdinary(path)) ? (await stat(path)).size : undefined;
  let readBytes = 0;
  const count = async function* (): AsyncGenerator<Uint8Array> {
    for await (const chunk of path === "-" ? process.stdin : createReadStream(path, READ)) {
      readBytes += (chunk as Uint8Array).length;
      yield chunk as Uint8Array;
    }
  };
  let totals = NO_TOTALS;
  try {
    const decode = FORMATS[format].decoder(Math.floor(Date.now() / 1000));
    for await (const found of decode(count())) {
      const pairs = plan.prepare(found);
      const known = Math.min(pairs.length, Math.max(0, journal.written - totals.pairs));
      totals = withPairs(totals, pairs);
      if (queue !== undefined) {
        queue.skip(known);
        for (const pair of pairs.slice(known)) await queue.put(pair);
        await journal.save(queue.written);
      }
      progress.show(totals, () => size && readBytes / size);
    }
    await queue?.end();
  } catch (error) {
    if (!(error instanceof DataError)) {
      if (queue !== undefined) await journal.save(queue.written, true);
      throw error;
    }
    await queue?.end();
    const written = queue?.written ? ` (${queue.written} pairs before it are written)` : "";
    throw new DataError(`${path === "-" ? "standard input" : path}: ${error.message}${written}`);
  }
  await journal.end();
  const expired = writer?.expired ?? 0;
  if (expired > 0) plan.note(`${expired} of the pairs have expired and are left out`);
  return totals;
}
