/** What `rutile/client` costs the program that uses it: processor time an operation, and the server's. */
import { connect } from "../../src/client/index.js";
import type { BenchContext, Report } from "../harness.js";
import { figure } from "../server/support/loads.js";
import { startNode, usageOf } from "../server/support/processes.js";
import { repeat } from "./repeat.js";

const KEYS = 10_000;
const VALUE = Buffer.alloc(100);

/** Bench entry. */
export async function run({ mode }: BenchContext): Promise<Report[]> {
  const ms = mode === "smoke" ? 10 : 3000;
  const node = startNode(["--api-version", "2", "--ttl"]);
  const client = await connect((await node.ready()).pd as string);
  const operations: Readonly<Record<string, (key: string) => Promise<unknown>>> = {
    put: (key) => client.put(key, VALUE),
    get: (key) => client.get(key),
    "transaction of one put": (key) => client.transaction(async (txn) => txn.put(key, VALUE)),
  };
  const pids = { server: node.child.pid, client: process.pid };
  const reports: Report[] = [];
  try {
    for (const [name, onKey] of Object.entries(operations)) {
      const operation = (index: number): Promise<unknown> => onKey(`key${index % KEYS}`);
      await repeat(operation, 64, ms);
      for (const workers of [1, 64]) {
        const before = Object.entries(pids).map(([series, pid]) => ({
          series,
          pid,
          ...usageOf(pid),
        }));
        const count = await repeat(operation, workers, ms);
        for (const { cpuUs, pid, series } of before) {
          const report = figure(
            name,
            series,
            [(usageOf(pid).cpuUs - cpuUs) / count],
            "-",
            "us/op",
            "lower",
          );
          reports.push({ ...report, params: { workers } });
        }
      }
    }
    return reports;
  } finally {
    await client.close();
    await node.stop();
  }
}
