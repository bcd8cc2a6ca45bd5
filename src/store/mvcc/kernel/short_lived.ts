/** Copies that share their memory, because an ArrayBuffer costs more than copying a few hundred bytes. Hot path. */

const SLAB_BYTES = 16 * 1024;
const SHARED_BYTES_MAX = SLAB_BYTES / 8;

let slab = new ArrayBuffer(0);
let free = 0;

/** Returns a copy that may keep 16 KiB alive. So nothing may keep it, or a view of it, beyond its request. */
export function shortLivedCopy(bytes: Uint8Array): Uint8Array {
  const { length } = bytes;
  if (length > SHARED_BYTES_MAX) return new Uint8Array(bytes);
  if (length > free) {
    slab = new ArrayBuffer(SLAB_BYTES);
    free = SLAB_BYTES;
  }
  free -= length;
  const copy = new Uint8Array(slab, free, length);
  copy.set(bytes);
  return copy;
}
