/** The varints of protobuf, RocksDB and snapshots, for numbers below 2^53: seven bits a byte. Hot path. */

const TWO_31 = 0x8000_0000;

/** Returns the bytes that a number takes as a varint. */
export function varintSize(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x20_0000) return 3;
  let size = 3;
  for (let rest = value / 0x20_0000; rest >= 1; rest /= 128) size++;
  return size;
}

/** Returns the offset after it. */
export function putVarint(target: Uint8Array, offset: number, value: number): number {
  let at = offset;
  let rest = value;
  for (; rest >= TWO_31; rest = Math.floor(rest / 0x80)) target[at++] = (rest % 0x80) | 0x80;
  for (; rest >= 0x80; rest >>>= 7) target[at++] = rest | 0x80;
  target[at] = rest;
  return at + 1;
}
