/**
 * The destination of log lines: stderr, or a file that is renamed when it is full. A failing disk or
 * a slow reader loses log lines, nothing else.
 *
 * The package rotating-file-stream does not fit: it loses the last lines before an exit, and refuses a pipe.
 */
import { close, constants, fstatSync, openSync, readdirSync, renameSync, statSync, unlinkSync } from "node:fs";
import { basename, dirname, extname, join } from "node:path";
import type { LogOptions } from "../../base/config/index.js";
import { type Clock, DAY_MS, errorMessage, rethrowAssertion, TikvError } from "../../base/index.js";
import { fileMode, makeDirectory } from "../../base/os/index.js";
import { LineWriter, stderrLines } from "./lines.js";

export interface LogSink {
  readonly lines: LineWriter;
  write(line: string): void;
  /** Reopens the file after another program has renamed it. If that throws, lines go on to the old one. */
  reopen(): void;
}

/** How often a file that could not be reopened is tried again, while there are lines. */
const REOPEN_MS = 1000;

/** Opens the sink of `options`. Errs with RUTILE:Log:File if the file cannot be opened. */
export function openLogSink(options: LogOptions, clock: Clock): LogSink {
  if (options.filename !== "") return new FileSink(options, clock);
  const lines = stderrLines();
  return { lines, write: (line) => lines.write(line), reopen: () => {} };
}

/** The name may be that of a pipe or a terminal, such as /dev/stdout, so neither this nor a write waits. */
function openLogFile(filename: string): number {
  const { O_APPEND, O_CREAT, O_NONBLOCK = 0, O_RDWR, O_WRONLY } = constants;
  try {
    makeDirectory(dirname(filename));
    // A pipe whose reader has yet to come opens only for both directions.
    const access = statSync(filename, { throwIfNoEntry: false })?.isFIFO() ? O_RDWR : O_WRONLY;
    return openSync(filename, access | O_APPEND | O_CREAT | O_NONBLOCK, fileMode(filename));
  } catch (cause) {
    const text = `cannot open the log file ${filename}: ${errorMessage(cause)}`;
    throw new TikvError("RUTILE:Log:File", text, { cause });
  }
}

class FileSink implements LogSink {
  readonly lines: LineWriter;
  /** Only a regular file is rotated. */
  private readonly maxSizeBytes: number;
  private sizeBytes: number;
  /** Finite while lines go to a file that may have lost its name. */
  private reopenAtMs = Number.POSITIVE_INFINITY;

  constructor(
    private readonly options: LogOptions,
    private readonly clock: Clock,
  ) {
    this.lines = new LineWriter(openLogFile(options.filename));
    const stats = fstatSync(this.lines.fd);
    this.sizeBytes = stats.size;
    this.maxSizeBytes = stats.isFile() ? options.maxSizeBytes : Number.POSITIVE_INFINITY;
  }

  write(line: string): void {
    try {
      if (this.sizeBytes + line.length > this.maxSizeBytes) this.rotate();
      else if (this.clock.monotonicMs() >= this.reopenAtMs) this.reopen();
    } catch (error) {
      // The old file takes the line.
      if (!(error instanceof TikvError)) throw error;
    }
    this.sizeBytes += line.length;
    this.lines.write(line);
  }

  reopen(): void {
    this.sizeBytes = 0;
    this.reopenAtMs = this.clock.monotonicMs() + REOPEN_MS;
    const old = this.lines.fd;
    this.lines.fd = openLogFile(this.options.filename);
    this.reopenAtMs = Number.POSITIVE_INFINITY;
    // A network file system may report a failed write only here, and nothing can be done about it.
    close(old, () => {});
  }

  private rotate(): void {
    const { filename } = this.options;
    const stamp = new Date(this.clock.nowMs()).toISOString().replaceAll(":", "-").slice(0, 23);
    const extension = extname(filename);
    const stem = filename.slice(0, filename.length - extension.length);
    try {
      renameSync(filename, `${stem}-${stamp}${extension}`);
      this.prune(`${basename(stem)}-`, extension);
    } catch (error) {
      rethrowAssertion(error);
      // Another program has removed the file already: the new one below is enough.
    }
    this.reopen();
  }

  private prune(prefix: string, extension: string): void {
    const { filename, maxBackups, maxDays } = this.options;
    const folder = dirname(filename);
    const old = readdirSync(folder)
      .filter((name) => name.startsWith(prefix) && name.endsWith(extension))
      .filter((name) => /^\d{4}-\d\d-\d\dT/.test(name.slice(prefix.length)))
      .sort()
      .reverse();
    const oldest = this.clock.nowMs() - maxDays * DAY_MS;
    for (const [i, name] of old.entries()) {
      const isExtra = maxBackups > 0 && i >= maxBackups;
      const isOld = maxDays > 0 && statSync(join(folder, name)).mtimeMs < oldest;
      if (isExtra || isOld) unlinkSync(join(folder, name));
    }
  }
}
