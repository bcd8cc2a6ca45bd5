/** txn: the message of a prewrite or commit becomes a write batch. The series js is the rules of src/store/txn. */
import { utf8 } from "../../src/base/index.js";
import { loadKernels } from "../../src/base/kernel/index.js";
import { openMemoryEngine, type Snapshot } from "../../src/engine/index.js";
import { kvrpcpb } from "../../src/format/pb/index.js";
import { batchOf, byKernels, byRules, contextOn, type Message } from "../../test/support/txn/both_ways.js";
import { type BenchContext, measureSync, type Report, type SyncCase } from "../harness.js";

const VALUE = new Uint8Array(100);
const kernels = loadKernels();

function prewriteOf(keys: Uint8Array[], startVersion: number, tryOnePc: boolean): Message {
  const mutations = keys.map((key) => ({ key, value: VALUE }));
  const fields = {
    mutations,
    primaryLock: keys[0] as Uint8Array,
    startVersion,
    lockTtl: 3000,
    tryOnePc,
  };
  return { bytes: kvrpcpb.PrewriteRequest.encode(fields).finish(), isCommit: false };
}

function casesOf(name: string, items: number, message: Message, snapshot: Snapshot): SyncCase[] {
  const series = {
    js: () => batchOf(byRules(message, contextOn(snapshot)).modifies),
    wasm: () => byKernels(kernels, message, contextOn(snapshot))?.records?.batch as Uint8Array,
  };
  return Object.entries(series).map(([series, call]) => ({
    name,
    series,
    items,
    params: { items },
    call,
    result: call,
  }));
}

/** Bench entry. */
export async function run(context: BenchContext): Promise<Report[]> {
  const cases: SyncCase[] = [];
  for (const items of [1, 256]) {
    const engine = openMemoryEngine(console.error);
    const keys = Array.from({ length: items }, (_, i) => utf8(`user${String(i).padStart(12, "0")}`));
    const commit = kvrpcpb.CommitRequest.encode({
      keys,
      startVersion: 20,
      commitVersion: 21,
    }).finish();
    const steps = {
      "one phase, new keys": prewriteOf(keys, 10, true),
      "prewrite, keys with a version": prewriteOf(keys, 20, false),
      commit: { bytes: commit, isCommit: true },
    };
    for (const [name, message] of Object.entries(steps)) {
      const snapshot = engine.snapshot();
      cases.push(...casesOf(name, items, message, snapshot));
      await engine.writeBytes(batchOf(byRules(message, contextOn(snapshot)).modifies), {
        sync: false,
      });
    }
  }
  return measureSync(context, cases);
}
