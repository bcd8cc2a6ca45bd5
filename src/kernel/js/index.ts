/** Binds all twins to one memory, which gives them the signatures of the WebAssembly exports. */
import type { LinearMemory } from "../arena.js";
import type { KernelFunctions } from "../functions.js";
import {
  batchCommandsCollect,
  batchCommandsDecode,
  batchCommandsEncode,
  batchCommandsPlan,
} from "./batch_commands.js";
import { columnsDecode } from "./columns.js";
import { crc64Pairs } from "./crc.js";
import { keyAppendTs, keySplitTs } from "./key.js";
import { memcomparableDecode, memcomparableEncode } from "./memcomparable.js";
import { mvccPoint, mvccScan } from "./mvcc_scan.js";
import { pairsEncode } from "./pairs.js";
import { raftEntryDecode, raftEntryEncode } from "./raft_entry.js";
import { readyBatch, readyGroup } from "./ready.js";
import { writeBatchBuild } from "./write_batch.js";

/** Returns the twins, bound to `memory`. */
export function bindTwins(memory: LinearMemory): KernelFunctions {
  return {
    batchCommandsDecode: batchCommandsDecode.bind(undefined, memory),
    batchCommandsPlan: batchCommandsPlan.bind(undefined, memory),
    batchCommandsCollect: batchCommandsCollect.bind(undefined, memory),
    batchCommandsEncode: batchCommandsEncode.bind(undefined, memory),
    columnsDecode: columnsDecode.bind(undefined, memory),
    crc64Pairs: crc64Pairs.bind(undefined, memory),
    keyAppendTs: keyAppendTs.bind(undefined, memory),
    keySplitTs: keySplitTs.bind(undefined, memory),
    memcomparableDecode: memcomparableDecode.bind(undefined, memory),
    memcomparableEncode: memcomparableEncode.bind(undefined, memory),
    mvccPoint: mvccPoint.bind(undefined, memory),
    mvccScan: mvccScan.bind(undefined, memory),
    pairsEncode: pairsEncode.bind(undefined, memory),
    raftEntryDecode: raftEntryDecode.bind(undefined, memory),
    raftEntryEncode: raftEntryEncode.bind(undefined, memory),
    readyBatch: readyBatch.bind(undefined, memory),
    readyGroup: readyGroup.bind(undefined, memory),
    writeBatchBuild: writeBatchBuild.bind(undefined, memory),
  };
}
