/**
 * Snapshots of the bundled engine, which has no snapshot handles. A snapshot refers to a pin:
 * an iterator pair in the worker (pins.ts). Snapshots taken between two writes share one pin, which
 * is opened only when necessary: before the next write, or for an iterator. Until then the newest
 * state is their state, and reads are batched point reads. So a snapshot that lasts for one turn
 * costs nothing.
 *
 * A snapshot that is taken while a write is running may show the state before that write or after
 * it. Its first read decides which, so it costs nothing either if the range cache answers all its
 * reads. Hot path.
 */

import { assert, TikvError } from "../../base/index.js";
import { ARENA_NOT_FOUND, ARENA_ROW_BYTES, arenaView, checkArenaGet } from "../arena_get.js";
import { CF_PREFIX } from "../cf.js";
import { FrameReader, FrameWriter } from "../frame.js";
import type { OpenHandles } from "../open_handles.js";
import type { ArenaGet, ArenaGetResult, CfName, Iter, IterOptions, Snapshot } from "../types.js";
import type { RocksdbBridge } from "./bridge.js";
import { type PinOwner, type PinRef, RocksdbIter } from "./iter.js";
import { batchNumberOf, MARKER_KEY } from "./markers.js";
import { NOT_FOUND, OP_GET_MANY, OP_PIN, PIN_NONE } from "./protocol.js";

/** Returns the values of `keys` in the state of `pin`; PIN_NONE: in the newest state. */
export function readMany(
  bridge: RocksdbBridge,
  frame: FrameWriter,
  pin: number,
  prefix: number,
  keys: readonly Uint8Array[],
): (Uint8Array | undefined)[] {
  if (keys.length === 0) return [];
  frame.start().u32(OP_GET_MANY).u32(pin).u32(keys.length);
  for (const key of keys) frame.prefixed(prefix, key);
  const answer = new FrameReader(bridge.read(frame.frame()));
  frame.trim();
  const values = new Array<Uint8Array | undefined>(keys.length);
  for (let i = 0; i < keys.length; i++) {
    const length = answer.u32();
    values[i] = length === NOT_FOUND ? undefined : answer.slice(length);
  }
  return values;
}

/** Like Engine.multiGetArena, in the state of `pin`; PIN_NONE: in the newest state. */
export function readManyArena(
  bridge: RocksdbBridge,
  frame: FrameWriter,
  pin: number,
  request: ArenaGet,
): ArenaGetResult {
  checkArenaGet(request);
  const { memory, count, keyTable } = request;
  if (count === 0) return { done: 0, outUsedEnd: request.out };
  const view = arenaView(memory);
  frame.start().u32(OP_GET_MANY).u32(pin).u32(count);
  for (let item = 0; item < count; item++) {
    const row = keyTable + item * ARENA_ROW_BYTES;
    const at = view.getUint32(row, true);
    frame.sized(memory.subarray(at, at + view.getUint32(row + 4, true)));
  }
  return fillValues(request, view, new FrameReader(bridge.read(frame.frame())));
}

/** Copies as many values of an OP_GET_MANY answer as fit into linear memory. */
function fillValues(request: ArenaGet, view: DataView, answer: FrameReader): ArenaGetResult {
  const { memory, count, valueTable, outEnd } = request;
  let end = request.out;
  for (let item = 0; item < count; item++) {
    const length = answer.u32();
    const row = valueTable + item * ARENA_ROW_BYTES;
    view.setUint32(row, end, true);
    if (length === NOT_FOUND) {
      view.setUint32(row + 4, ARENA_NOT_FOUND, true);
      continue;
    }
    if (end + length > outEnd) return { done: item, outUsedEnd: end };
    memory.set(answer.viewOf(length), end);
    view.setUint32(row + 4, length, true);
    end += length;
  }
  return { done: count, outUsedEnd: end };
}

/** The open snapshots of one engine, and their pins. */
export class Snapshots implements PinOwner {
  readonly bridge: RocksdbBridge;
  readonly handles: OpenHandles;
  readonly frame = new FrameWriter();
  private readonly snapshotsMax: number;
  private nextPin = PIN_NONE + 1;
  /** The pin of the current state, if a snapshot uses it. */
  private current: PinRef | undefined;
  private isWriting = false;
  /** The number of the last batch that has started; see markers.ts. */
  lastBatch: number;

  /** Above `snapshotsMax` open snapshots `take` throws RUTILE:Engine:Busy. */
  constructor(bridge: RocksdbBridge, handles: OpenHandles, snapshotsMax: number) {
    this.bridge = bridge;
    this.lastBatch = bridge.firstMarker;
    this.handles = handles;
    this.snapshotsMax = snapshotsMax;
  }

  /** `exempt`: how many of the open snapshots do not count against the limit. */
  take(exempt = 0): RocksdbSnapshot {
    if (this.handles.snapshots - exempt >= this.snapshotsMax) {
      const text = `${this.handles.snapshots} snapshots are open, and the limit is ${this.snapshotsMax}`;
      throw new TikvError("RUTILE:Engine:Busy", text);
    }
    this.current ??= { id: this.newId(), opened: false, newest: true, snapshots: 0 };
    this.current.snapshots++;
    return new RocksdbSnapshot(this, this.current);
  }

  /** Must be called before each read of `pin`: a write that is running may take effect at any time. */
  beforeRead(pin: PinRef): void {
    if (!this.isWriting || pin.opened) return;
    this.bridge.read(this.frame.start().u32(OP_PIN).u32(pin.id).frame());
    this.onOpened(pin);
  }

  /** Opens a pin without waiting. The worker lets its reads, and the next write, wait for that. */
  open(pin: PinRef): void {
    if (pin.opened) return;
    this.bridge.post({ kind: "pin", pin: pin.id });
    this.onOpened(pin);
  }

  private onOpened(pin: PinRef): void {
    pin.opened = true;
    if (!this.isWriting) return;
    pin.newest = false;
    // A later snapshot must not share the pin: by then a read may have seen the write.
    this.current = undefined;
  }

  /** Must be called before a write is sent. Returns the pin that the worker must open first. */
  beforeWrite(isEmpty: boolean): number {
    if (!isEmpty) this.lastBatch = (this.lastBatch + 1) >>> 0;
    const pin = this.current;
    this.current = undefined;
    this.isWriting = true;
    if (pin === undefined) return PIN_NONE;
    pin.newest = false;
    if (pin.opened) return PIN_NONE;
    pin.opened = true;
    return pin.id;
  }

  /** Must be called when the write has been answered. */
  afterWrite(): void {
    this.isWriting = false;
  }

  release(pin: PinRef): void {
    pin.snapshots--;
    if (pin.snapshots > 0) return;
    if (this.current === pin) this.current = undefined;
    if (pin.opened) this.bridge.post({ kind: "unpin", pin: pin.id });
  }

  private newId(): number {
    const id = this.nextPin;
    this.nextPin = id === 0xffff_ffff ? PIN_NONE + 1 : id + 1;
    return id;
  }
}

export class RocksdbSnapshot implements Snapshot {
  private readonly owner: Snapshots;
  private readonly pin: PinRef;
  private readonly lastBatch: number;
  private iterators = 0;
  private closed = false;

  constructor(owner: Snapshots, pin: PinRef) {
    this.owner = owner;
    this.pin = pin;
    this.lastBatch = owner.lastBatch;
    owner.handles.snapshots++;
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    return this.multiGet(cf, [key])[0];
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    return readMany(this.owner.bridge, this.owner.frame, this.pinForPoints(), CF_PREFIX[cf], keys);
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    return readManyArena(this.owner.bridge, this.owner.frame, this.pinForPoints(), request);
  }

  iterate(cf: CfName, options: IterOptions): Iter {
    assert(!this.closed, "the snapshot is open");
    this.iterators++;
    return new RocksdbIter(this.owner, this.pin, cf, options, () => {
      this.iterators--;
    });
  }

  /** `lookUp` reads a key of the engine, and returns undefined if it has to be fetched first. */
  showsRunningWrite(lookUp = (key: Uint8Array) => this.getWhole(key)): boolean | undefined {
    const marker = lookUp(MARKER_KEY);
    return marker && batchNumberOf(marker) === this.lastBatch;
  }

  /** Returns the number by which the worker knows its state. */
  openPin(): number {
    this.owner.open(this.pin);
    return this.pin.id;
  }

  /** Never proven: an iterator needs a pin and may step over any number of deleted entries. */
  provenEmpty(): boolean {
    return false;
  }

  close(): void {
    if (this.closed) return;
    assert(this.iterators === 0, "the iterators of a snapshot are closed before it");
    this.closed = true;
    this.owner.handles.snapshots--;
    this.owner.release(this.pin);
  }

  private getWhole(key: Uint8Array): Uint8Array | undefined {
    const { bridge, frame } = this.owner;
    return readMany(bridge, frame, this.pinForPoints(), key[0] as number, [key.subarray(1)])[0];
  }

  private pinForPoints(): number {
    assert(!this.closed, "the snapshot is open");
    this.owner.beforeRead(this.pin);
    return this.pin.newest ? PIN_NONE : this.pin.id;
  }
}
