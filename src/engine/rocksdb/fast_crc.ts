/**
 * Lets the prebuilt binary for glibc compute CRC-32C by the processor's instruction, as a RocksDB that is
 * compiled for SSE 4.2 does. The binary uses tables, and every byte of its log and of its files passes them.
 * This saves about a fifth of the processor time that a new replica costs.
 */
import { readFileSync } from "node:fs";
import { applyEdits } from "./edits.js";

/** The start of `crc32c::ExtendImpl(crc: edi, data: rsi, length: rdx)`, which has 482 bytes. */
const BY_TABLES = "4c8d4e0f554801f289f84983e1f04889e5f7d04c39ca53722c4c39ce4c8d054d7d1900";

const BY_INSTRUCTION = [
  "89f8", // mov eax, edi
  "f7d0", // not eax
  "eb0a", // jmp count
  "f2480f38f106", // word: crc32 rax, qword [rsi]
  "4883c608", // add rsi, 8
  "4883ea08", // count: sub rdx, 8
  "73f0", // jae word
  "4883c208", // add rdx, 8
  "740d", // jz end
  "f20f38f006", // tail: crc32 eax, byte [rsi]
  "48ffc6", // inc rsi
  "48ffca", // dec rdx
  "75f3", // jnz tail
  "f7d0", // end: not eax
  "c3", // ret
].join("");

/** Whether Linux lists SSE 4.2, its feature 0x94. /proc/cpuinfo says so too, but is slow with many cores. */
export function hasCrcInstruction(): boolean {
  if (process.platform !== "linux") return false;
  try {
    return /^cpu:type:x86,.*,0094\b/.test(readFileSync("/sys/devices/system/cpu/modalias", "latin1"));
  } catch {
    return false;
  }
}

/** Changes `bytes` in place. Returns false, and changes nothing, if they are another build. */
export function useCrcInstruction(bytes: Buffer): boolean {
  return applyEdits(bytes, [[BY_TABLES, BY_INSTRUCTION]]);
}
