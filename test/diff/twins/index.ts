/**
 * The twins: each kernel once more in TypeScript, with the same arguments, results and layouts. They
 * are the specification that the differential tests hold the WebAssembly to, and the JavaScript
 * that the benches compare it with. They are no part of the product.
 */
import {
  type KernelBackend,
  type KernelFunctions,
  type LinearMemory,
  linearMemory,
} from "../../../src/base/kernel/index.js";
import { batchCommandsCollect, batchCommandsDecode, batchCommandsEncode, batchCommandsPlan } from "./batch_commands.js";
import { columnsDecode } from "./columns.js";
import { crc64Pairs } from "./crc.js";
import { exportBlock } from "./export_block.js";
import { keyAppendTs } from "./key.js";
import { memcomparableEncode } from "./memcomparable.js";
import { mvccPoint, mvccScan } from "./mvcc_scan.js";
import { pairsEncode } from "./pairs.js";
import { raftEntryDecode, raftEntryEncode } from "./raft_entry.js";
import { readyBatch, readyGroup } from "./ready.js";
import { TXN_BY_RULES } from "./txn.js";
import { writeBatchBuild } from "./write_batch.js";

/** For `loadKernels({ backend: TWINS })`. */
export const TWINS: KernelBackend = {
  impl: "js",
  instantiate(memoryBytes) {
    const memory = linearMemory(new ArrayBuffer(memoryBytes));
    return { memory, functions: bindTwins(memory) };
  },
};

const PRELOAD = `--import=${new URL("preload.js", import.meta.url)}`;

/** Variables with which a Node process, threads included, runs the twins in place of WebAssembly. */
export const ON_TWINS_ENV = {
  NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ""} ${PRELOAD}`,
  RUTILE_NODE_OPTIONS: PRELOAD,
};

/** Binds all twins to one memory, which gives them the signatures of the WebAssembly exports. */
function bindTwins(memory: LinearMemory): KernelFunctions {
  return {
    batchCommandsDecode: batchCommandsDecode.bind(undefined, memory),
    batchCommandsPlan: batchCommandsPlan.bind(undefined, memory),
    batchCommandsCollect: batchCommandsCollect.bind(undefined, memory),
    batchCommandsEncode: batchCommandsEncode.bind(undefined, memory),
    columnsDecode: columnsDecode.bind(undefined, memory),
    crc64Pairs: crc64Pairs.bind(undefined, memory),
    keyAppendTs: keyAppendTs.bind(undefined, memory),
    memcomparableEncode: memcomparableEncode.bind(undefined, memory),
    exportBlock: exportBlock.bind(undefined, memory),
    mvccPoint: mvccPoint.bind(undefined, memory),
    mvccScan: mvccScan.bind(undefined, memory),
    pairsEncode: pairsEncode.bind(undefined, memory),
    raftEntryDecode: raftEntryDecode.bind(undefined, memory),
    raftEntryEncode: raftEntryEncode.bind(undefined, memory),
    readyBatch: readyBatch.bind(undefined, memory),
    readyGroup: readyGroup.bind(undefined, memory),
    ...TXN_BY_RULES,
    writeBatchBuild: writeBatchBuild.bind(undefined, memory),
  };
}
