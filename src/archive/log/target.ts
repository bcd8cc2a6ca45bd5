/**
 * The files of a continuous backup. PERSISTED.
 *
 *   log/NUMBER.seg       a segment
 *   bases/base-TS/       a base: an ordinary backup
 *   bases/base-TS.json   where the log goes on from it; without this mark, a base does not count
 *
 * Invariant: a file is written once, under a name that no other file has had.
 */
import { crc32 } from "node:zlib";
import { ToolError } from "../../base/index.js";
import { BackupKeyError, type BackupPlace, textIn } from "../../external_storage/index.js";
import {
  jsonWithTimestamps,
  parseWithTimestamps,
  type SegmentHead,
  SegmentReader,
} from "./segment.js";

const NUMBER_DIGITS = 12;
const SEGMENT = /^(\d{12})\.seg$/;
const BASE = /^(base-\d{18,})(\.json$|\/|$)/;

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
  /** It was complete by then. This is the first moment that it gives together with the log. */
  readonly firstTs: bigint;
  /** Its own keys and values, and SegmentHead.logBytes at its start. */
  readonly bytes: number;
  readonly logBytes: number;
}

export interface BaseList {
  /** The oldest first. */
  readonly marks: readonly BaseMark[];
  /** Folders without a mark. */
  readonly unfinished: readonly string[];
  /** What is wrong with the marks that cannot be read. */
  readonly problems: readonly string[];
}

/** Returns whether an error is about one file, so that others may still serve. */
export function isDamage(error: unknown): error is ToolError {
  return error instanceof ToolError && !(error instanceof BackupKeyError);
}

export const baseNameAt = (ts: bigint): string => `base-${ts}`;

const segmentName = (number: number): string => `${`${number}`.padStart(NUMBER_DIGITS, "0")}.seg`;

export class LogTarget {
  readonly log: BackupPlace;
  readonly bases: BackupPlace;

  constructor(readonly place: BackupPlace) {
    this.log = place.below("log");
    this.bases = place.below("bases");
  }

  pathOf(number: number): string {
    return this.log.pathOf(segmentName(number));
  }

  /** Returns the numbers of the segments, in order. */
  async numbers(): Promise<number[]> {
    const found = (await this.log.list()).flatMap((name) => SEGMENT.exec(name)?.[1] ?? []);
    return found.map(Number).sort((a, b) => a - b);
  }

  async has(number: number): Promise<boolean> {
    return (await this.log.input(segmentName(number))) !== undefined;
  }

  /** Runs `work` on a segment. Throws ToolError if it is missing or damaged. */
  async reading<T>(
    number: number,
    work: (head: SegmentHead, reader: SegmentReader) => Promise<T>,
  ): Promise<T> {
    const [file, path] = [await this.log.input(segmentName(number)), this.pathOf(number)];
    if (file === undefined) throw new ToolError(`${path} is missing`);
    const reader = new SegmentReader(file, path);
    try {
      const head = await reader.head();
      if (head.number !== number) throw new ToolError(`${path} holds segment ${head.number}`);
      return await work(head, reader);
    } finally {
      await reader.close();
    }
  }

  head(number: number): Promise<SegmentHead> {
    return this.reading(number, async (head) => head);
  }

  /** Returns whether the segment with that number is this one. Another writer may have come first. */
  async append({ id, number }: SegmentHead, bytes: Uint8Array): Promise<boolean> {
    return (
      (await this.log.createNew(segmentName(number), bytes)) || (await this.head(number)).id === id
    );
  }

  removeSegment(number: number): Promise<void> {
    return this.log.remove(segmentName(number));
  }

  async listBases(): Promise<BaseList> {
    const found = (await this.bases.list()).map((name) => BASE.exec(name) ?? []);
    const marked = new Set(found.flatMap(([, name = "", end]) => (end === ".json" ? [name] : [])));
    const all = new Set(found.flatMap(([, name]) => name ?? []));
    const [marks, problems]: [BaseMark[], string[]] = [[], []];
    for (const name of marked) {
      try {
        marks.push(await this.markOf(name));
      } catch (error) {
        if (!isDamage(error)) throw error;
        problems.push(error.message);
      }
    }
    marks.sort((a, b) => (a.firstTs < b.firstTs ? -1 : 1));
    return { marks, unfinished: [...all].filter((name) => !marked.has(name)), problems };
  }

  async addMark(mark: BaseMark): Promise<void> {
    const content = jsonWithTimestamps({ ...mark, crc32: crc32(jsonWithTimestamps(mark)) });
    await this.bases.createNew(`${mark.name}.json`, content);
  }

  /** The mark goes first, so that none names a base that is half gone. */
  async removeBase(name: string): Promise<void> {
    await this.bases.remove(`${name}.json`);
    await this.bases.below(name).removeAll();
  }

  private async markOf(name: string): Promise<BaseMark> {
    const text = (await textIn(this.bases, `${name}.json`)) ?? "";
    try {
      const { crc32: sum, ...mark } = parseWithTimestamps(text) as BaseMark & {
        readonly crc32: number;
      };
      if (sum === crc32(jsonWithTimestamps(mark)) && mark.name === name) return mark;
    } catch {
      // It is no JSON.
    }
    throw new ToolError(`${this.bases.pathOf(`${name}.json`)} is damaged`);
  }
}
