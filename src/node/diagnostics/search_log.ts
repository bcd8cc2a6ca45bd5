/**
 * Searches a log and its rotated files, in either format. It runs in a thread and blocks; it holds one
 * chunk, one line and one batch at a time. Source: tikv src/server/service/diagnostics/log.rs.
 */
import { closeSync, fstatSync, openSync, readdirSync, readSync, statSync } from "node:fs";
import { basename, dirname, extname, join } from "node:path";
import { KIB, MIB, rethrowAssertion } from "../../base/index.js";
import { textLine } from "../log/format.js";
import { matcherOfAll } from "./patterns.js";
import { type FoundLine, InvalidTask, type LogSearch } from "./tasks.js";

/** Lines of one response, as in TiKV, and characters: Go's clients take 4 MiB in a message. */
const BATCH_LINES = 256;
const BATCH_CHARS = MIB / 2;
const CHUNK_BYTES = 256 * KIB;
/** The rest of a longer line is left out. */
export const LINE_MAX_BYTES = 64 * KIB;
/** File systems keep times more coarsely than the log does, and a remote one by another clock. */
const FILE_TIME_SLACK_MS = 60_000;

/** The numbers of diagnosticspb.LogLevel, whose codecs this thread need not load; 0 is unknown. */
const LEVELS: Readonly<Record<string, number>> = { DEBUG: 1, INFO: 2, WARN: 3, ERROR: 6 };
const TEXT_HEAD = /^\[(\d{4})\/(\d\d)\/(\d\d) ([\d:.]{12}) ([+-]\d\d:\d\d)\] \[([A-Z]+)\] /;
const OF_PD = /^\[(pd|page|gc leader)\] /;
const SLOW = /^\[[^\]]*\] \["slow command"\]/;

function parseText(line: string): FoundLine | undefined {
  const [head, year, month, day, time, zone, level = ""] = TEXT_HEAD.exec(line) ?? [];
  if (head === undefined) return undefined;
  const ms = Date.parse(`${year}-${month}-${day}T${time}${zone}`);
  return { time: ms, level: LEVELS[level] ?? 0, message: line.slice(head.length) };
}

/** The message is that of the text format, so that the same patterns work with both. */
function parseJson(line: string): FoundLine | undefined {
  const [, level = "", time] = /^\{"level":"([A-Z]+)","time":"([^"]+)"/.exec(line) ?? [];
  if (time === undefined) return undefined;
  const found = { time: Date.parse(time), level: LEVELS[level] ?? 0 };
  try {
    return { ...found, message: textLine(line).slice(`[${time}] [${level}] `.length, -1) };
  } catch (error) {
    rethrowAssertion(error);
    // The line was cut, by a crash or by its length.
    return { ...found, message: line };
  }
}

/** Yields the lines that the file had when it was opened: a search that logs must not chase its own lines. */
function* linesOf(file: number): Generator<string> {
  const { size } = fstatSync(file);
  const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
  const line = Buffer.allocUnsafe(LINE_MAX_BYTES);
  let length = 0;
  for (let at = 0; at < size;) {
    const read = chunk.subarray(0, readSync(file, chunk, 0, Math.min(CHUNK_BYTES, size - at), at));
    if (read.length === 0) break;
    at += read.length;
    for (let from = 0; from < read.length;) {
      const feed = read.indexOf(10, from);
      const end = feed < 0 ? read.length : feed;
      length += read.copy(line, length, from, end);
      from = end + 1;
      if (feed < 0) break;
      if (length > 0) yield line.toString("utf8", 0, length);
      length = 0;
    }
  }
  if (length > 0) yield line.toString("utf8", 0, length);
}

/** Yields the lines of a file. One without a head, such as of a stack, has the time and level of the one before. */
function* entriesOf(file: number): Generator<FoundLine> {
  let last: FoundLine | undefined;
  for (const line of linesOf(file)) {
    const parsed = line.startsWith("{") ? parseJson(line) : parseText(line);
    if (parsed !== undefined && !Number.isNaN(parsed.time)) last = parsed;
    else if (last !== undefined) last = { ...last, message: line };
    if (last !== undefined) yield last;
  }
}

/** Returns undefined for a file that rotation has just renamed or removed. */
function openIfThere(path: string): number | undefined {
  try {
    return openSync(path, "r");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** Returns the rotated files that were written since `startMs`, oldest first: Rutile's own, and logrotate's. */
function rotatedFiles(filename: string, startMs: number): string[] {
  const [folder, name, extension] = [dirname(filename), basename(filename), extname(filename)];
  const stem = basename(filename, extension);
  const isRotated = (other: string): boolean =>
    (other.startsWith(name) && /^[.-]\d+$/.test(other.slice(name.length))) ||
    (other.startsWith(stem) &&
      other.endsWith(extension) &&
      /^-\d{4}-\d\d-\d\dT[\d.-]{12}$/.test(other.slice(stem.length, other.length - extension.length)));
  return readdirSync(folder)
    .filter(isRotated)
    .sort()
    .flatMap((other) => {
      const path = join(folder, other);
      const stats = statSync(path, { throwIfNoEntry: false });
      return stats?.isFile() === true ? [{ path, writtenMs: stats.mtimeMs }] : [];
    })
    .filter(({ writtenMs }) => writtenMs + FILE_TIME_SLACK_MS >= startMs)
    .sort((a, b) => a.writtenMs - b.writtenMs)
    .map(({ path }) => path);
}

/** Yields the open files of a log, oldest first; each is closed when the next is asked for. */
function* filesOf({ log: { filename }, startMs }: LogSearch): Generator<number> {
  if (statSync(filename, { throwIfNoEntry: false })?.isFile() === false)
    throw new InvalidTask(`the log ${filename} is not a regular file, so it cannot be searched`);
  // The newest comes first here: if it is rotated meanwhile, this still reads it, and only once.
  const newest = openIfThere(filename);
  try {
    const newestInode = newest === undefined ? undefined : fstatSync(newest).ino;
    for (const path of rotatedFiles(filename, startMs)) {
      const file = openIfThere(path);
      if (file === undefined) continue;
      try {
        if (fstatSync(file).ino !== newestInode) yield file;
      } finally {
        closeSync(file);
      }
    }
    if (newest !== undefined) yield newest;
  } finally {
    if (newest !== undefined) closeSync(newest);
  }
}

/** Yields the lines that a search asks for, in batches that are not empty. Throws InvalidTask. */
export function* searchLog(search: LogSearch): Generator<FoundLine[]> {
  const { endMs, levels, log, onlySlow, startMs } = search;
  const matches = matcherOfAll(search.patterns);
  const isWanted = ({ level, message, time }: FoundLine): boolean =>
    time >= startMs &&
    time <= endMs &&
    (levels.length === 0 || levels.includes(level)) &&
    (log.part === "all" || OF_PD.test(message) === (log.part === "pd")) &&
    (!onlySlow || SLOW.test(message)) &&
    matches(message);
  let batch: FoundLine[] = [];
  let chars = 0;
  for (const file of filesOf(search)) {
    // A line after the end does not end the search: the clock may have been set back after it.
    for (const entry of entriesOf(file)) {
      if (!isWanted(entry)) continue;
      batch.push(entry);
      chars += entry.message.length;
      if (batch.length < BATCH_LINES && chars < BATCH_CHARS) continue;
      yield batch;
      [batch, chars] = [[], 0];
    }
  }
  if (batch.length > 0) yield batch;
}
