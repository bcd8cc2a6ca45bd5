/**
 * The files of one generation of a continuous backup. PERSISTED.
 *
 *   log/NUMBER.seg       a segment
 *   log/NUMBER.ask       a restored store asks whether the writer runs; it answers with this segment
 *   bases/base-TS/       a base: an ordinary backup
 *   bases/base-TS.json   where the log continues from it; without this mark, a base does not count
 *
 * Invariant: no file is ever replaced by another one under the same name.
 */
import { EMPTY_BYTES, ToolError, utf8 } from "../../../base/index.js";
import { BackupKeyError, type BackupLocation, textIn } from "../../../engine/external_storage/index.js";
import { lostFiles, readManifest } from "../snapshot/manifest.js";
import { fetchAll } from "./ahead.js";
import { recordOf, recordText } from "./record.js";
import { type SegmentHead, SegmentReader } from "./segment.js";

const NUMBER_DIGITS = 12;
const SEGMENT = /^(\d{12})\.seg$/;
const OF_LOG = /^(\d{12})\.(?:seg|ask)$/;
const BASE = /^(base-\d{18,})(\.json$|\/|$)/;
/** One page of S3's listing. */
const PAGE_NAMES = 1000;
/** Of a base's files, this many are asked for their size. The others need only be listed. */
const SIZES_MAX = 16;

export interface BaseMark {
  /** Of its folder. */
  readonly name: string;
  /** The first segment to replay, and the id and end of the one before it. */
  readonly number: number;
  readonly previousId: string;
  readonly fromTs: bigint;
  /** False if unlogged writes were under way at its start. Then no segment may follow it. */
  readonly isWhole: boolean;
  /** That of its manifest. */
  readonly snapshotTs: bigint;
  /** It was complete by then. This is the first point in time that it restores together with the log. */
  readonly firstTs: bigint;
  /** Its own keys and values, and SegmentHead.logBytes at its start. */
  readonly bytes: number;
  readonly logBytes: number;
  /** A copy of generation.json, which as the oldest file is the first that a lifecycle rule deletes. */
  readonly generation?: string | undefined;
}

export interface BaseList {
  /** The oldest first. */
  readonly marks: readonly BaseMark[];
  /** Folders without a mark. */
  readonly unfinished: readonly string[];
  /** What is wrong with the marks that cannot be read. */
  readonly problems: readonly string[];
}

export type SegmentWork<T> = (head: SegmentHead, reader: SegmentReader) => Promise<T>;

/** A segment whose first bytes have been fetched. Call it at most once. */
export type FetchedSegment = <T>(work: SegmentWork<T>) => Promise<T>;

/** Returns whether an error is about one file, so that others may still serve. */
export function isDamage(error: unknown): error is ToolError {
  return error instanceof ToolError && !(error instanceof BackupKeyError);
}

/** Returns the error of `work` in place of its result, if that is about one file. */
export function orDamage<T>(work: Promise<T>): Promise<T | ToolError> {
  return work.catch((error: unknown) => (isDamage(error) ? error : Promise.reject(error)));
}

export const baseNameAt = (ts: bigint): string => `base-${ts}`;
export const tsOfBaseName = (name: string): bigint => BigInt(name.slice("base-".length));

const stemOf = (number: number): string => `${number}`.padStart(NUMBER_DIGITS, "0");
const segmentName = (number: number): string => `${stemOf(number)}.seg`;
const questionName = (number: number): string => `${stemOf(number)}.ask`;

export class LogTarget {
  readonly log: BackupLocation;
  readonly bases: BackupLocation;

  constructor(readonly place: BackupLocation) {
    this.log = place.below("log");
    this.bases = place.below("bases");
  }

  pathOf(number: number): string {
    return this.log.pathOf(segmentName(number));
  }

  /** Returns the numbers of the segments above `after`, in order. */
  async numbers(after = 0): Promise<number[]> {
    const names = await this.log.list({ after: segmentName(after) });
    return names.flatMap((name) => SEGMENT.exec(name)?.[1] ?? []).map(Number);
  }

  /** Returns the number of the first segment above `after`. */
  async numberAfter(after: number): Promise<number | undefined> {
    for (let from: string | undefined = segmentName(after); from !== undefined;) {
      const names: readonly string[] = await this.log.list({ after: from, limit: 4 });
      const found = names.find((name) => SEGMENT.test(name));
      if (found !== undefined) return Number.parseInt(found, 10);
      from = names.at(-1);
    }
    return undefined;
  }

  /** Returns the number of the last segment, or 0. It is quick if that is at or a little above `near`. */
  async lastNumber(near: number): Promise<number> {
    const above = (await this.numbers(Math.max(0, near - 1))).at(-1);
    return above ?? (near > 1 ? (await this.numbers()).at(-1) : undefined) ?? 0;
  }

  /** Returns the number of the last segment, and its head unless that is damaged. */
  async end(near?: number): Promise<{ number: number; head: SegmentHead | undefined }> {
    const number = await this.lastNumber(near ?? (await this.listBases()).marks.at(-1)?.number ?? 0);
    const head = number === 0 ? undefined : await orDamage(this.head(number));
    return { number, head: head instanceof ToolError ? undefined : head };
  }

  async has(number: number): Promise<boolean> {
    return (await this.log.input(segmentName(number))) !== undefined;
  }

  /** Returns undefined if the segment is missing. What it returns throws ToolError if it is damaged. */
  async fetch(number: number): Promise<FetchedSegment | undefined> {
    const [chunks, path] = [await this.log.stream(segmentName(number)), this.pathOf(number)];
    if (chunks === undefined) return undefined;
    return async (work) => {
      const reader = new SegmentReader(chunks, path);
      try {
        const head = await reader.head();
        if (head.number !== number) throw new ToolError(`${path} holds segment ${head.number}`);
        return await work(head, reader);
      } finally {
        await reader.close();
      }
    };
  }

  missing(number: number): ToolError {
    return new ToolError(`${this.pathOf(number)} is missing`);
  }

  /** Runs `work` on a segment. Throws ToolError if it is missing or damaged. */
  async reading<T>(number: number, work: SegmentWork<T>): Promise<T> {
    const segment = await this.fetch(number);
    if (segment === undefined) throw this.missing(number);
    return segment(work);
  }

  head(number: number): Promise<SegmentHead> {
    return this.reading(number, async (head) => head);
  }

  /** Returns whether the segment with that number is this one. Another writer may have come first. */
  async append({ id, number }: SegmentHead, bytes: Uint8Array): Promise<boolean> {
    return (await this.log.createNew(segmentName(number), bytes)) || (await this.head(number)).id === id;
  }

  /** A liveness probe: asks the writer to append the segment `number`. */
  async askFor(number: number): Promise<void> {
    await this.log.createNew(questionName(number), EMPTY_BYTES);
  }

  async isAskedFor(number: number): Promise<boolean> {
    return (await this.log.input(questionName(number))) !== undefined;
  }

  /** Removes the oldest first, so that an interruption leaves the end of the log. */
  async removeSegmentsBelow(number: number): Promise<void> {
    for (let after: string | undefined = ""; after !== undefined;) {
      const page: readonly string[] = await this.log.list({ after, limit: PAGE_NAMES });
      const own = page.filter((name) => OF_LOG.test(name));
      const old = own.filter((name) => Number.parseInt(name, 10) < number);
      await fetchAll(old, (name) => this.log.remove(name));
      after = old.length < own.length ? undefined : page.at(-1);
    }
  }

  /** `known` is the name of a base whose mark may be too new for a listing. */
  async listBases(known?: string): Promise<BaseList> {
    const names = [...(await this.bases.list()), ...(known === undefined ? [] : [`${known}.json`])];
    const found = names.map((name) => BASE.exec(name) ?? []);
    const marked = new Set(found.flatMap(([, name = "", end]) => (end === ".json" ? [name] : [])));
    const all = new Set(found.flatMap(([, name]) => name ?? []));
    const [marks, problems]: [BaseMark[], string[]] = [[], []];
    for (const mark of await fetchAll(marked, (name) => orDamage(this.markOf(name)))) {
      if (mark instanceof ToolError) problems.push(mark.message);
      else if (mark !== undefined) marks.push(mark);
    }
    marks.sort((a, b) => (a.firstTs < b.firstTs ? -1 : 1));
    return { marks, unfinished: [...all].filter((name) => !marked.has(name)), problems };
  }

  /** Returns what a base lacks, by the names and some sizes of its files; undefined if nothing. */
  async lackOf({ name }: BaseMark): Promise<string | undefined> {
    const place = this.bases.below(name);
    const manifest = await orDamage(readManifest(place));
    if (manifest instanceof ToolError) return manifest.message.replace(/(: this is no|; take) .*/, "");
    const listed = new Set(manifest.files.length > SIZES_MAX ? await place.list() : []);
    const asked = manifest.files.filter((file, at) => at < SIZES_MAX || !listed.has(file.name));
    const [lost] = await lostFiles(place, asked);
    if (lost === undefined) return undefined;
    const isThere = (await place.input(lost.name)) !== undefined;
    return `${place.pathOf(lost.name)} is ${isThere ? "damaged" : "missing"}`;
  }

  async hasMark(name: string): Promise<boolean> {
    return (await this.bases.input(`${name}.json`)) !== undefined;
  }

  async addMark(mark: BaseMark): Promise<void> {
    await this.bases.createNew(`${mark.name}.json`, utf8(recordText(mark)));
  }

  /** The mark goes first, so that none names a base that is half gone. */
  async removeBase(name: string): Promise<void> {
    await this.bases.remove(`${name}.json`);
    await this.bases.below(name).removeAll();
  }

  /** Returns undefined if it has been pruned since the listing. */
  private async markOf(name: string): Promise<BaseMark | undefined> {
    const text = await textIn(this.bases, `${name}.json`);
    const mark = recordOf<BaseMark>(text);
    if (text === undefined || mark?.name === name) return mark;
    throw new ToolError(`${this.bases.pathOf(`${name}.json`)} is damaged`);
  }
}
