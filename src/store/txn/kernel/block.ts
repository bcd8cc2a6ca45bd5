/** A prewrite or commit in the form that the kernels read (assembly/store/txn_abi.ts). Hot path. */

import { assert } from "../../../base/index.js";
import type { Kernels } from "../../../base/kernel/index.js";
import {
  alignUp,
  memcomparableEncode,
  SLICE_BYTES,
  TXN_ACTIONS,
  TXN_COUNT,
  TXN_DECLINED,
  TXN_FLAGS,
  TXN_HEADER_BYTES,
  TXN_INSERTS,
  TXN_IS_PRIMARY,
  TXN_KEYS,
  TXN_MESSAGE_BYTES,
  TXN_PAYLOAD_BYTES,
  TXN_ROW_BYTES,
  TXN_ROW_FLAGS,
  TXN_ROW_TYPE,
  TXN_ROWS,
  txnPack,
} from "../../../base/kernel/index.js";
import { WRITE_TYPE } from "../../../format/codec/index.js";
import { shortLivedCopy } from "../../mvcc/index.js";

/** A request with more keys is decoded in slices, so that other requests are served in between. */
const KEYS_MAX = 1 << 16;
/** Of kvrpcpb.PrewriteRequest.PessimisticAction. */
const DO_CONSTRAINT_CHECK = 2;

/** A copy of a block, which outlives the arena's scope. */
export class TxnBlock {
  /** Encoded and strictly ascending. They are views of the block. */
  readonly keys: readonly Uint8Array[];
  private readonly view: DataView;

  private constructor(readonly bytes: Uint8Array) {
    const { buffer, byteOffset } = bytes;
    this.view = new DataView(buffer, byteOffset, bytes.length);
    const keys = new Array<Uint8Array>(this.u32(TXN_COUNT));
    for (let i = 0, row = this.u32(TXN_ROWS); i < keys.length; i++, row += TXN_ROW_BYTES) {
      keys[i] = new Uint8Array(buffer, byteOffset + this.u32(row), this.u32(row + 4));
    }
    this.keys = keys;
  }

  /**
   * Returns the block of a message, unless the kernel declines it. It uses only the free part of the arena's
   * input and leaves nothing there, so it may be called inside a scope.
   */
  static pack(kernels: Kernels, message: Uint8Array, isCommit: boolean): TxnBlock | undefined {
    const { arena } = kernels;
    const { end, next } = arena.input;
    // Only one key can be empty, so each further one takes three bytes at least.
    const keysMax = Math.min(KEYS_MAX, Math.ceil(message.length / 3));
    const userKeys = alignUp(next, SLICE_BYTES);
    const encodedKeys = userKeys + keysMax * SLICE_BYTES;
    const block = encodedKeys + keysMax * SLICE_BYTES;
    if (block + TXN_HEADER_BYTES + message.length > end) return undefined;
    arena.u8.set(message, block + TXN_HEADER_BYTES);
    const count = txnPack(kernels, block, message.length, isCommit, userKeys, keysMax, end);
    if (count === TXN_DECLINED) return undefined;
    const { outEnd } = arena;
    const keys = block + (arena.u32[(block + TXN_KEYS) >>> 2] as number);
    const done = memcomparableEncode(kernels, userKeys, count, encodedKeys, keys, outEnd, false);
    assert(done === count && arena.outEnd === outEnd, "the encoded keys fill their place in the block");
    return new TxnBlock(shortLivedCopy(arena.u8.subarray(block, outEnd)));
  }

  get message(): Uint8Array {
    return this.bytes.subarray(TXN_HEADER_BYTES, TXN_HEADER_BYTES + this.u32(TXN_MESSAGE_BYTES));
  }

  get hasInserts(): boolean {
    return (this.u32(TXN_FLAGS) & TXN_INSERTS) !== 0;
  }

  get onlyDeletes(): boolean {
    const rows = this.u32(TXN_ROWS);
    return this.keys.every((_, i) => this.u32(rows + i * TXN_ROW_BYTES + TXN_ROW_TYPE) === WRITE_TYPE.delete);
  }

  /** The bytes of the encoded keys. */
  get keyBytes(): number {
    return this.bytes.length - this.u32(TXN_KEYS);
  }

  /** The bytes of the keys, values and secondary keys. */
  get dataBytes(): number {
    return this.keyBytes + this.u32(TXN_PAYLOAD_BYTES);
  }

  /** Whether key number `index` is put or deleted, whatever it has held. */
  overwrites(index: number): boolean {
    const row = this.u32(TXN_ROWS) + index * TXN_ROW_BYTES;
    const conditions = this.u32(row + TXN_ROW_FLAGS) & ~TXN_IS_PRIMARY;
    return conditions === 0 && this.u32(row + TXN_ROW_TYPE) !== WRITE_TYPE.lock;
  }

  /**
   * Returns the numbers of the keys that a pessimistic transaction has not locked, and whose versions it has checked.
   */
  get constrained(): number[] {
    const actions = this.bytesOf(TXN_ACTIONS);
    const found: number[] = [];
    for (let i = 0; i < this.keys.length; i++) if (actions[i] === DO_CONSTRAINT_CHECK) found.push(i);
    return found;
  }

  u32(field: number): number {
    return this.view.getUint32(field, true);
  }

  u64(field: number): bigint {
    return this.view.getBigUint64(field, true);
  }

  /** Returns a view of the bytes of a field. */
  bytesOf(field: number): Uint8Array {
    const at = this.u32(field);
    return this.bytes.subarray(at, at + this.u32(field + 4));
  }
}
