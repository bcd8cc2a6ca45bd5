/**
 * Byte copies and big-endian integers. Most lengths in these kernels are below 200 bytes, where
 * word loops are faster than a call of memory.copy.
 */

/**
 * From this length on memory.copy is at least as fast. A put of a 100-byte value takes 21 ns with
 * 96 here and 23 ns with 256; one of 64 bytes 19 and 20 ns (Node 20, best of 600).
 */
const BULK_COPY_BYTES: usize = 96;

/** Copies `length` bytes and returns the address after the copy. The areas must not overlap. */
export function copyBytes(to: usize, from: usize, length: usize): usize {
  const end = to + length;
  if (length >= BULK_COPY_BYTES) {
    memory.copy(to, from, length);
    return end;
  }
  if (length >= 8) {
    // The last word overlaps the one before it, so no byte loop is needed.
    const last = end - 8;
    const lastWord = load<u64>(from + length - 8);
    while (to < last) {
      store<u64>(to, load<u64>(from));
      to += 8;
      from += 8;
    }
    store<u64>(last, lastWord);
    return end;
  }
  while (to < end) {
    store<u8>(to, load<u8>(from));
    to += 1;
    from += 1;
  }
  return end;
}

// @ts-ignore: decorator
@inline
/** Stores `value` big-endian. */
export function storeU64Be(to: usize, value: u64): void {
  store<u64>(to, bswap<u64>(value));
}

// @ts-ignore: decorator
@inline
/** Loads a big-endian u64. */
export function loadU64Be(from: usize): u64 {
  return bswap<u64>(load<u64>(from));
}

// @ts-ignore: decorator
@inline
/** Bytes of `value` as a varint: 1..5. */
export function varint32Length(value: u32): usize {
  // ceil(bits / 7) without a branch; 1 for zero.
  return (<usize>(38 - clz<u32>(value | 1))) / 7;
}

// @ts-ignore: decorator
@inline
/** Stores a varint and returns the address after it. */
export function storeVarint32(to: usize, value: u32): usize {
  while (value >= 0x80) {
    store<u8>(to, value | 0x80);
    to += 1;
    value >>= 7;
  }
  store<u8>(to, value);
  return to + 1;
}

/** Returns whether string a sorts before string b, in unsigned byte order. */
export function isBefore(a: usize, aLength: usize, b: usize, bLength: usize): bool {
  const common = min<usize>(aLength, bLength);
  for (let i: usize = 0; i < common; i++) {
    const left = load<u8>(a + i);
    const right = load<u8>(b + i);
    if (left != right) return left < right;
  }
  return aLength < bLength;
}

// @ts-ignore: decorator
@inline
/** Returns whether two strings of one length are equal. */
export function isSame(a: usize, b: usize, length: usize): bool {
  const end = a + length;
  while (a + 8 <= end) {
    if (load<u64>(a) != load<u64>(b)) return false;
    a += 8;
    b += 8;
  }
  while (a < end) {
    if (load<u8>(a++) != load<u8>(b++)) return false;
  }
  return true;
}
