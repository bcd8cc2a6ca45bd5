/**
 * Corrects the machine code of the prebuilt Linux and Windows binaries of npm `rocksdb` 5.2.1, the
 * package's last release, by changing a few bytes. A binary that does not match stays unchanged. So
 * does that of macOS: it is signed, and no test could run the result.
 *
 * The corrections (see its binding.cc):
 * - `BaseIterator::Seek`: when RocksDB's seek ends without an entry, the binding moves the iterator to
 *   the other end, even if the reason was an unreadable block. The error is lost, and if the block at
 *   that end is unreadable too, an assertion aborts the process. Corrected, the iterator does not move,
 *   and `iterator_next` returns the error. Reverse seeks beyond the last key would need the move, but
 *   there are none (END_MARKER_KEY).
 * - `BaseIterator::BaseIterator`: sets `verify_checksums`, as for point reads.
 *
 * And two of its RocksDB 6.17 (db/error_handler.cc):
 * - `RecoverFromRetryableBGIOError` repeats a flush each second after a full disk has refused a file. When a close
 *   ends it, it leaves `recovery_in_prog_` set, and the close waits for that flag for ever. Corrected, it leaves as
 *   after its last attempt, which clears the flag. On Windows, RocksDB does not run it.
 * - `StartRecoverFromRetryableBGIOError` starts that thread even during a close, which then never joins it. Corrected,
 *   it tests `end_recovery_` in place of the number of attempts, which the binding leaves unlimited.
 */

/** Bytes that occur once in the binary, and their replacement; in hex. */
type Edit = readonly [from: string, to: string];

/**
 * For each build: first the branch after `Valid()`, which now leads to the function's end, where
 * the target is freed; then the flag.
 */
const BUILDS: readonly (readonly Edit[])[] = [
  // linux-x64, glibc
  [
    ["ff501084c00f85b8000000807b2100488b7b18", "ff501084c00f85b8000000e998feffff8b7b18"],
    ["45887d2d41c6452c00", "45887d2d41c6452c01"],
  ],
  // linux-x64, musl
  [
    ["ff501084c00f84bb00000049", "ff501084c00f84a8feffff49"],
    ["4d8974245041c6462c00", "4d8974245041c6462c01"],
  ],
  // win32-x64
  [
    ["488b4b1884c0488b010f848e000000", "488b4b1884c0488b010f846e010000"],
    ["88412d488b47504088702c", "88412d488b4750c6402c01"],
  ],
];

/** Corrects `bytes` in place. Returns false, and changes nothing, if the build is unknown. */
export function correctIterators(bytes: Buffer): boolean {
  return BUILDS.some((edits) => applyEdits(bytes, edits));
}

/** For each build: the test of `end_recovery_` before the loop, the one in the loop, and the one at the start. */
const CLOSE_BUILDS: readonly (readonly Edit[])[] = [
  // linux-x64, glibc
  [
    ["80bb98000000000f853b030000", "80bb98000000000f8525050000"],
    ["80bb98000000000f85c2000000", "80bb98000000000f85ac020000"],
    ["488b43088b809c01000085c00f8e1f010000", "80bb98000000000f1f4400000f851f010000"],
  ],
  // linux-x64, musl. A shorter jump at the end of the attempts makes room for the new one.
  [
    ["80bb98000000000f85c7040000", "80bb98000000000f8587070000"],
    ["0f84ce02000080bb98000000000f8471fbffff90", "740d80bb98000000000f8475fbffffe9c0020000"],
    ["488b43088b88cc01000085c90f8e74010000", "80bb98000000000f1f4400000f8574010000"],
  ],
];

/** As `correctIterators`, for the close. */
export function correctClose(bytes: Buffer): boolean {
  return CLOSE_BUILDS.some((edits) => applyEdits(bytes, edits));
}

/** Applies all edits or none, and returns which. */
export function applyEdits(bytes: Buffer, edits: readonly Edit[]): boolean {
  if (!edits.every(([from]) => occursOnce(bytes, Buffer.from(from, "hex")))) return false;
  for (const [from, to] of edits) bytes.write(to, bytes.indexOf(from, 0, "hex"), "hex");
  return true;
}

function occursOnce(bytes: Buffer, part: Buffer): boolean {
  const first = bytes.indexOf(part);
  return first >= 0 && bytes.indexOf(part, first + 1) < 0;
}
