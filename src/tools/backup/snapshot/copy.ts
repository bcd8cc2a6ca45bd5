/** Copies one part of a cluster into the files of a backup, from where the journal says. */
import { createHash } from "node:crypto";
import { fromHex, ToolError, toHex } from "../../../base/index.js";
import type { BackupLocation, Output } from "../../../engine/external_storage/index.js";
import {
  type Batch,
  type Compression,
  type ExportPlan,
  exportPairs,
  type ProgressLine,
  type Reader,
  savedTotals,
} from "../../import_export/index.js";
import type { BackupJournal, PartProgress } from "./journal.js";
import { type BackupFile, sha256Of } from "./manifest.js";
import { type Access, type NamedPart, readingPart } from "./parts.js";
import { PartCutter } from "./pieces.js";

const NO_PAIRS: Reader = { timestamp: undefined, read: async function* () {} };

export interface Copying {
  readonly place: BackupLocation;
  readonly access: Access;
  readonly compression: Compression;
  readonly journal: BackupJournal;
  readonly progress: ProgressLine;
  readonly signal: AbortSignal | undefined;
  /** Returns how long the next piece may take, ms. */
  readonly pieceMs: () => number;
  /** With it, a part is one file, which saves its own progress at this interval. */
  readonly saveMs: number | undefined;
}

/** Returns the part when it is finished. */
export async function copyPart(run: Copying, part: NamedPart, at: bigint): Promise<PartProgress> {
  const { access, journal, saveMs, signal } = run;
  let done = journal.progressOf(part.name) ?? notBegun(part.name);
  if (done.next === undefined) return done;
  signal?.throwIfAborted();
  const start = fromHex(done.next);
  const leftOut = new Set(done.leftOut);
  const record = (file: BackupFile | undefined, next: Uint8Array | undefined): Promise<void> => {
    const files = file === undefined ? done.files : [...done.files, file];
    done = { name: part.name, files, next: next && toHex(next), leftOut: [...leftOut] };
    return journal.record(done);
  };
  await readingPart(access, part, { at, leaveOut: (what) => void leftOut.add(what) }, async (all) => {
    const write = (reader: Reader<Batch>, fileOptions: FileOptions): Promise<BackupFile> =>
      writeFile(run, part, done.files, { open: async () => reader, ...fileOptions });
    // No file that has saved its own progress has this identity.
    const atOnce = { identity: "", saveMs: Infinity };
    // The keys of etcd are read at one revision, which another run may not find: it reads all again.
    if (part.kind === "etcd") return record(await write(all, { signal, ...atOnce }), undefined);
    if (saveMs !== undefined && start.length === 0)
      return record(await write(all, { identity: `${at}`, saveMs, signal }), undefined);
    for (const pieces = new PartCutter(all.inBlocks ?? all, start, signal); pieces.next !== undefined;) {
      signal?.throwIfAborted();
      const found = await pieces.take(run.pieceMs());
      const isEmptyPart = pieces.next === undefined && done.files.length === 0;
      const piece = found ?? (isEmptyPart ? NO_PAIRS : undefined);
      const file = piece && (await write(piece, atOnce));
      await record(file, pieces.next);
    }
  });
  return done;
}

export function notBegun(name: string): PartProgress {
  return { name, files: [], next: "", leftOut: [] };
}

type FileOptions = Pick<ExportPlan, "identity" | "saveMs" | "signal">;

/** Writes the file that follows `before` in its part. */
async function writeFile(
  { compression, place, progress }: Copying,
  { name: first, ...part }: NamedPart,
  before: readonly BackupFile[],
  source: FileOptions & Pick<ExportPlan, "open">,
): Promise<BackupFile> {
  const name = before.length === 0 ? first : first.replace(/bin$/, `${before.length + 1}.bin`);
  const isTxn = part.kind === "txn" || part.kind === "tidb";
  const sumOf = (field: "bytes" | "pairs"): number => before.reduce((sum, it) => sum + it[field], 0);
  const [pairs, bytes] = [sumOf("pairs"), sumOf("bytes")];
  const show: ProgressLine["show"] = (own, share) =>
    progress.show({ ...own, pairs: pairs + own.pairs, bytes: bytes + own.bytes }, share);
  const digest = new Digest(place, name);
  const { totals } = await exportPairs(
    {
      ...source,
      ...{ path: place.pathOf(name), format: "binary", compression, isTxn, range: {} },
      ...{ progress: { show }, shareBefore: () => undefined, onResume: () => {} },
    },
    (_path, ...resumption) => digest.output(...resumption),
  );
  return { name, ...part, ...savedTotals(totals), ...(await digest.result()) };
}

/** Takes size and SHA-256 of a file as it is written. Only one that was resumed midway is read back. */
class Digest {
  private readonly hash = createHash("sha256");
  private size = 0;
  private isResumed = false;

  constructor(
    private readonly place: BackupLocation,
    private readonly name: string,
  ) {}

  async output<S>(identity: string, saveMs: number): Promise<Output<S>> {
    const output = await this.place.output<S>(this.name, identity, saveMs);
    this.isResumed = output.saved !== undefined;
    if (this.isResumed) return output;
    return {
      saved: undefined,
      isTerminal: false,
      write: (bytes, state) => output.write(this.add(bytes), state),
      finish: (last) => output.finish(this.add(last)),
      close: () => output.close(),
    };
  }

  async result(): Promise<Pick<BackupFile, "sha256" | "size">> {
    if (!this.isResumed) return { size: this.size, sha256: this.hash.digest("hex") };
    const file = await this.place.input(this.name);
    if (file !== undefined) return { size: file.size, sha256: await sha256Of(file) };
    throw new ToolError(`${this.place.pathOf(this.name)} was removed during the backup`);
  }

  private add(bytes: Uint8Array): Uint8Array {
    this.hash.update(bytes);
    this.size += bytes.length;
    return bytes;
  }
}
