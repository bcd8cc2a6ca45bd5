/**
 * V8 11 counts short-lived buffers against the few MiB by which it lets a small heap grow. A store that reads or
 * copies data then collects its whole heap several times a second, which takes a sixth of its processor time.
 * The flag applies to the whole process, so a store inside an application leaves it alone.
 */
import { setFlagsFromString } from "node:v8";
import { usableMemoryBytes } from "../../base/config/index.js";
import { GIB } from "../../base/index.js";
import { IS_NODE } from "../../base/os/index.js";

/** V8 itself chooses up to 300. */
const FLAG = "--heap-growing-percent=200";
const MEMORY_BYTES_MIN = 4 * GIB;

/** `nodeOptions` are those of the process. Whoever has sized the heap there keeps V8's own policy. */
export function needsHeapGrowth(v8Version: string, memoryBytes: number, nodeOptions: string): boolean {
  const isSized = /heap[-_]growing|(space|heap)[-_]size/.test(nodeOptions);
  return v8Version.startsWith("11.") && memoryBytes >= MEMORY_BYTES_MIN && !isSized;
}

/** Call it after the start: a changed flag invalidates the code cache of Node's own modules. */
export function letHeapGrow(): void {
  const nodeOptions = [...process.execArgv, process.env["NODE_OPTIONS"]].join(" ");
  if (IS_NODE && needsHeapGrowth(process.versions.v8, usableMemoryBytes(), nodeOptions)) setFlagsFromString(FLAG);
}
