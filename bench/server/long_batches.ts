/**
 * One request with many keys: its duration, and the longest time for which it blocks the store's
 * event loop. That time must not grow with the number of keys.
 */
import { fromBigInt, kvrpcpb, type MethodName } from "../../src/format/pb/index.js";
import { type BenchContext, hashOf, type Report } from "../harness.js";
import { keyAt, VERSION_TS, valueAt } from "./support/data.js";
import { callOnce } from "./support/etcd.js";
import { figure } from "./support/loads.js";
import { benchBinding, contextOf, type StoreAddress, type StoreStats, withStore } from "./support/processes.js";

const SIZES = [10_000, 100_000, 600_000];
const SIZES_SMOKE = [2000];
const ROUNDS = 3;
const VALUE_BYTES = 4;

interface Call {
  readonly method: MethodName<"tikvpb.Tikv">;
  readonly body: Uint8Array;
  /** Returns a text about the response, for the result hash. */
  readonly found: (response: Uint8Array) => string;
}

function callsOf(address: StoreAddress, count: number): Call[] {
  const context = contextOf(address);
  const keys = Array.from({ length: count }, (_, i) => keyAt(i));
  const pairs = keys.map((key, i) => ({ key, value: valueAt(i, VALUE_BYTES) }));
  const version = fromBigInt(VERSION_TS.read);
  const length = (found: readonly unknown[]): string => `${found.length} pairs`;
  return [
    {
      method: "RawBatchGet",
      body: kvrpcpb.RawBatchGetRequest.encode({ context, keys }).finish(),
      found: (bytes) => length(kvrpcpb.RawBatchGetResponse.decode(bytes).pairs),
    },
    {
      method: "KvBatchGet",
      body: kvrpcpb.BatchGetRequest.encode({ context, keys, version }).finish(),
      found: (bytes) => length(kvrpcpb.BatchGetResponse.decode(bytes).pairs),
    },
    {
      // Refused if larger than raftstore.raft-entry-max-size.
      method: "RawBatchPut",
      body: kvrpcpb.RawBatchPutRequest.encode({ context, pairs }).finish(),
      found: (bytes) => (kvrpcpb.RawBatchPutResponse.decode(bytes).regionError ? "refused" : "put"),
    },
  ];
}

/** Bench entry. */
export async function run({ mode }: BenchContext): Promise<Report[]> {
  const sizes = mode === "smoke" ? SIZES_SMOKE : SIZES;
  const keys = Math.max(...sizes);
  const options = { binding: benchBinding(), keys, valueBytes: VALUE_BYTES, versions: true };
  return withStore([options], async ({ child, address }) => {
    const reports: Report[] = [];
    for (const count of sizes) {
      for (const { method, body, found } of callsOf(address, count)) {
        const [stands, times]: [number[], number[]] = [[], []];
        let hash = "-";
        for (let round = 0; round < (mode === "smoke" ? 1 : ROUNDS); round++) {
          await child.ask<StoreStats>("stats");
          const from = performance.now();
          const response = await callOnce({
            port: address.port,
            path: `/tikvpb.Tikv/${method}`,
            body,
          });
          times.push(performance.now() - from);
          stands.push((await child.ask<StoreStats>("stats")).loopMaxMs);
          hash = hashOf(Buffer.from(found(response)));
        }
        const name = `${method} of ${count} keys`;
        reports.push(figure(name, "whole call", times, hash, "ms", "lower"));
        reports.push(figure(name, "longest stand", stands, hash, "ms", "lower"));
      }
    }
    return reports;
  });
}
