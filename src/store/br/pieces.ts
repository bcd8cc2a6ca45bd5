/**
 * Cuts the backup of a range into pieces. A piece has one file for each column family with entries, and
 * is reported when they are stored. Pieces follow each other without a gap, because BR asks again for
 * every gap. Source: tikv components/backup/src/{endpoint,writer}.rs.
 */
import { createHash } from "node:crypto";
import { type KeyRange, KIB } from "../../base/index.js";
import type { MvccCf } from "../mvcc/index.js";
import { type FileDeps, OpenFile } from "./file.js";
import type { BackupFile, BackupPiece, RangeBackup } from "./types.js";

/** Bytes of pairs after which the finished blocks are stored. */
const FLUSH_BYTES = 512 * KIB;

export interface PiecesDeps extends FileDeps {
  readonly onPiece: (piece: BackupPiece) => Promise<void>;
  /** Returns a range of user keys as the files have them. */
  readonly fileRangeOf: (range: KeyRange) => KeyRange;
}

export class Pieces {
  private start: Uint8Array;
  private files: Partial<Record<MvccCf, OpenFile>> = {};
  private bytes = 0;
  private flushedBytes = 0;

  constructor(
    private readonly backup: RangeBackup,
    private readonly deps: PiecesDeps,
  ) {
    this.start = backup.range.start;
  }

  /** Whether `flush` must be called before the next key. */
  get isDue(): boolean {
    return this.bytes - this.flushedBytes >= FLUSH_BYTES || this.bytes >= this.backup.pieceBytesMax;
  }

  /** Adds an entry, and returns its file. */
  add(cf: MvccCf, key: Uint8Array, value: Uint8Array): OpenFile {
    this.files[cf] ??= new OpenFile(this.nameOf(cf), cf, this.deps);
    this.files[cf].add(key, value);
    this.bytes += key.length + value.length;
    return this.files[cf];
  }

  /** Stores what is finished. If the piece is large enough, the next one begins at `userKey`. */
  async flush(userKey: Uint8Array): Promise<void> {
    if (this.bytes >= this.backup.pieceBytesMax) return this.endAt(Uint8Array.from(userKey));
    for (const file of Object.values(this.files)) await file.flush();
    this.flushedBytes = this.bytes;
  }

  /** Ends the last piece. */
  finish(): Promise<void> {
    return this.endAt(this.backup.range.end);
  }

  /** Removes the files that are not finished. */
  async abort(): Promise<void> {
    await Promise.all(Object.values(this.files).map((file) => file.abort()));
  }

  private async endAt(end: Uint8Array): Promise<void> {
    const files: BackupFile[] = [];
    for (const cf of ["default", "write", "lock"] as const) {
      const file = await this.files[cf]?.finish();
      if (file !== undefined) files.push(file);
    }
    const range = { start: this.start, end };
    this.start = end;
    this.files = {};
    this.bytes = 0;
    this.flushedBytes = 0;
    await this.deps.onPiece({ files, fileRange: this.deps.fileRangeOf(range), ...range });
  }

  /** Returns TiKV's name. BR takes the column family from it. */
  private nameOf(cf: MvccCf): string {
    const { namePrefix, nowMs, selection } = this.backup;
    if (selection.kind === "raw" && this.start.length === 0) return `${namePrefix}_${cf}.sst`;
    const hash = createHash("sha256").update(this.start).digest("hex");
    return `${namePrefix}_${hash}_${nowMs}_${cf}.sst`;
  }
}
