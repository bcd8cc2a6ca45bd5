/**
 * The shared memory of closed engines, for the next ones. V8 does not count such memory, so a program that opens
 * and closes directories would pile up hundreds of megabytes before a collection frees them.
 */

/** Two areas each for PD and the store, of two directories. */
const SPARES_MAX = 8;
const spares: SharedArrayBuffer[] = [];

/** Returns memory of any content. */
export function takeShared(bytes: number): SharedArrayBuffer {
  const at = spares.findIndex(({ byteLength }) => byteLength === bytes);
  return at < 0 ? new SharedArrayBuffer(bytes) : (spares.splice(at, 1)[0] as SharedArrayBuffer);
}

/** No thread may use `memory` any more. */
export function giveBackShared(memory: SharedArrayBuffer): void {
  if (spares.length < SPARES_MAX) spares.push(memory);
}
