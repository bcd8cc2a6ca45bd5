/**
 * One file of the log: all changes of a time interval. PERSISTED: docs/reference/formats.md. A change that
 * an older program would misread needs a new number.
 *
 * A segment stays in deflate. In a rolling upgrade, the log can pass to a writer of 0.8.0. That writer takes
 * a last segment with another number for a lost one, and leaves a gap in the log that lasts until its next base.
 */
import { promisify } from "node:util";
import { crc32, deflateRaw, deflateRawSync, inflateRaw, inflateRawSync, type ZlibOptions } from "node:zlib";
import { assert, KIB, MIB, rethrowAssertion, ToolError, utf8 } from "../../../base/index.js";
import type { LoggedChange } from "../../../client/internal.js";
import { ExactReader } from "../../../engine/external_storage/index.js";
import type { Part } from "../snapshot/manifest.js";
import type { PdState } from "../snapshot/pd_state.js";
import { jsonWithTimestamps, parseWithTimestamps } from "./record.js";

const MAGIC = Buffer.from("RUTILE-LOG\n");
const FORMAT_NUMBER = 1;
/** The stored length and the CRC-32 of a frame. */
const FRAME_HEAD_BYTES = 8;
/** Two lengths, the timestamp and the expiry. */
const CHANGE_HEAD_BYTES = 24;
const DELETION = -1;
const BLOCK_BYTES = MIB;
/** A block that is packed more tightly takes several chunks. */
const USUAL_PACKING_MAX = 8;
/** Above the largest value that a store takes. */
const FRAME_BYTES_MAX = 1100 * MIB;

/** Up to this size, the trip to zlib's threads takes longer than the work. */
const SMALL_BYTES = 4 * KIB;

const packAside = promisify<Uint8Array, ZlibOptions, Buffer>(deflateRaw);
const unpackAside = promisify<Uint8Array, ZlibOptions, Buffer>(inflateRaw);
/** Each chunk of zlib's output waits for a turn of the event loop, so a block gets only one. */
const chunkSizeFor = (bytes: number): number => Math.min(bytes, BLOCK_BYTES) + 1024;

export interface SegmentHead {
  /** From 1 on. Only the numbers of lost segments are left out. */
  readonly number: number;
  readonly id: string;
  readonly previousId: string;
  /** It has the changes after `fromTs`, up to and with `toTs`. */
  readonly fromTs: bigint;
  readonly toTs: bigint;
  /** The log lacks no change from here to `toTs`. Invariant: it never falls from one segment to the next. */
  readonly wholeSinceTs: bigint;
  /** If `wholeSinceTs` has risen with this segment: up to here the log before it is valid. */
  readonly breakTs?: bigint | undefined;
  /** The keys and values of all segments so far. */
  readonly logBytes: number;
  /** No id above it was given out. */
  readonly lastId: number;
  /** PD's state, if that may have changed at some point in time after `pdAfterTs`. */
  readonly pd?: PdState | undefined;
  readonly pdAfterTs?: bigint | undefined;
  /** The interval of a writer that means to continue. Absent if it is about to end. */
  readonly intervalMs?: number | undefined;
  /** Set until a new store has its first base. It tells a backup that never had one from a loss. */
  readonly isBeforeBase?: true | undefined;
  /** Set if the cluster has more than one store. */
  readonly hasSeveralStores?: true | undefined;
}

/** The blocks of a part, and the changes in each, are in the order of their timestamps. */
export interface ChangeBlock {
  readonly part: Part;
  readonly changes: readonly LoggedChange[];
}

/** Returns the head of a frame and its stored bytes. */
async function frameOf(content: Uint8Array): Promise<Buffer[]> {
  const pack = content.length <= SMALL_BYTES ? deflateRawSync : packAside;
  const stored = await pack(content, { level: 1, chunkSize: chunkSizeFor(content.length) });
  const head = Buffer.allocUnsafe(FRAME_HEAD_BYTES);
  head.writeUInt32LE(stored.length, 0);
  head.writeUInt32LE(crc32(stored), 4);
  return [head, stored];
}

/** Returns changes as a block holds them. Hot path. */
export function packChanges(changes: readonly LoggedChange[]): Uint8Array {
  let size = 0;
  for (const { key, value } of changes) size += CHANGE_HEAD_BYTES + key.length + (value?.length ?? 0);
  const bytes = Buffer.allocUnsafe(size);
  const view = new DataView(bytes.buffer, bytes.byteOffset, size);
  let at = 0;
  for (const { expiresTs, key, ts, value } of changes) {
    view.setUint32(at, key.length, true);
    view.setInt32(at + 4, value?.length ?? DELETION, true);
    view.setBigUint64(at + 8, ts, true);
    view.setBigUint64(at + 16, expiresTs, true);
    bytes.set(key, at + CHANGE_HEAD_BYTES);
    at += CHANGE_HEAD_BYTES + key.length;
    if (value === undefined) continue;
    bytes.set(value, at);
    at += value.length;
  }
  return bytes;
}

interface OpenBlock {
  bytes: Buffer;
  length: number;
}

/** Gathers the changes of the next segment. */
export class SegmentBuilder {
  /** Of their keys and values. */
  bytes = 0;
  private readonly open = new Map<Part, OpenBlock>();
  private readonly frames: Promise<Buffer[]>[] = [];

  get isEmpty(): boolean {
    return this.open.size === 0;
  }

  /** Takes what packChanges has made. */
  add(part: Part, packed: Uint8Array): void {
    const block = this.blockFor(part, packed.length);
    const { bytes } = block;
    bytes.set(packed, block.length);
    for (const end = block.length + packed.length; block.length < end;) {
      const size = bytes.readUInt32LE(block.length) + Math.max(0, bytes.readInt32LE(block.length + 4));
      block.length += CHANGE_HEAD_BYTES + size;
      this.bytes += size;
    }
  }

  /** Returns the file. The builder is of no use afterwards. */
  async finish(head: SegmentHead): Promise<Uint8Array> {
    assert(head.fromTs <= head.toTs, "a segment ends after it begins");
    for (const block of this.open.values()) this.close(block);
    const first = frameOf(jsonWithTimestamps({ ...head, blocks: this.frames.length }));
    // The writer keeps the builder until the upload has succeeded, which may take as long as an outage.
    this.open.clear();
    const frames = await Promise.all([first, ...this.frames.splice(0)]);
    return Buffer.concat([MAGIC, Uint8Array.of(FORMAT_NUMBER), ...frames.flat()]);
  }

  private blockFor(part: Part, size: number): OpenBlock {
    const known = this.open.get(part);
    if (known !== undefined && known.length + size <= known.bytes.length) return known;
    if (known !== undefined) this.close(known);
    const { cf, keyspace, kind } = part;
    const name = utf8(JSON.stringify({ kind, cf, keyspace }));
    const length = 4 + name.length;
    const bytes = Buffer.allocUnsafe(Math.max(BLOCK_BYTES, length + size));
    bytes.writeUInt32LE(name.length, 0);
    bytes.set(name, 4);
    const block = { bytes, length };
    this.open.set(part, block);
    return block;
  }

  private close({ bytes, length }: OpenBlock): void {
    this.frames.push(frameOf(bytes.subarray(0, length)));
  }
}

function blockOf(content: Buffer): ChangeBlock {
  let at = 4 + content.readUInt32LE(0);
  const part = JSON.parse(content.toString("utf8", 4, at)) as Part;
  const changes: LoggedChange[] = [];
  const view = new DataView(content.buffer, content.byteOffset, content.length);
  while (at < content.length) {
    const valueLength = content.readInt32LE(at + 4);
    const valueAt = at + CHANGE_HEAD_BYTES + content.readUInt32LE(at);
    const end = valueAt + Math.max(0, valueLength);
    if (end > content.length) throw new RangeError("a change is longer than its block");
    changes.push({
      key: content.subarray(at + CHANGE_HEAD_BYTES, valueAt),
      value: valueLength === DELETION ? undefined : content.subarray(valueAt, end),
      ts: view.getBigUint64(at + 8, true),
      expiresTs: view.getBigUint64(at + 16, true),
    });
    at = end;
  }
  return { part, changes };
}

/** All methods throw ToolError if the file is not as it was written. */
export class SegmentReader {
  private readonly source: AsyncIterator<Uint8Array>;
  private readonly reader: ExactReader;
  private blocksLeft = 0;

  constructor(
    chunks: AsyncIterable<Uint8Array>,
    private readonly path: string,
  ) {
    this.source = chunks[Symbol.asyncIterator]();
    this.reader = new ExactReader(this.source);
  }

  /** Call it first. */
  async head(): Promise<SegmentHead> {
    const start = await this.reader.take(MAGIC.length + 1);
    const format = start[MAGIC.length];
    if (format === undefined || !start.subarray(0, -1).equals(MAGIC)) throw this.damaged();
    if (format !== FORMAT_NUMBER) {
      throw new ToolError(`${this.path} has format ${format}; use the version of Rutile that wrote it`);
    }
    const read = (content: Buffer) => parseWithTimestamps(content.toString()) as SegmentHead & { blocks: number };
    const head = await this.parsed(read);
    this.blocksLeft = head.blocks;
    return head;
  }

  async *blocks(): AsyncGenerator<ChangeBlock> {
    for (; this.blocksLeft > 0; this.blocksLeft--) yield await this.parsed(blockOf);
    await this.checkRest();
  }

  /** Checks the sums of the blocks without unpacking them. */
  async checkRest(): Promise<void> {
    for (; this.blocksLeft > 0; this.blocksLeft--) await this.frame();
    if ((await this.reader.take(1)).length > 0) throw this.damaged();
  }

  async close(): Promise<void> {
    await this.source.return?.();
  }

  private async parsed<T>(read: (content: Buffer) => T): Promise<T> {
    const stored = await this.frame();
    const unpack = stored.length <= SMALL_BYTES ? inflateRawSync : unpackAside;
    try {
      const chunkSize = chunkSizeFor(stored.length * USUAL_PACKING_MAX);
      return read(await unpack(stored, { maxOutputLength: FRAME_BYTES_MAX, chunkSize }));
    } catch (error) {
      rethrowAssertion(error);
      throw this.damaged();
    }
  }

  private async frame(): Promise<Buffer> {
    const head = await this.reader.take(FRAME_HEAD_BYTES);
    const length = head.length < FRAME_HEAD_BYTES ? 0 : head.readUInt32LE(0);
    if (length === 0 || length > FRAME_BYTES_MAX) throw this.damaged();
    const stored = await this.reader.take(length);
    if (stored.length < length || crc32(stored) !== head.readUInt32LE(4)) throw this.damaged();
    return stored;
  }

  private damaged(): ToolError {
    return new ToolError(`${this.path} is damaged`);
  }
}
