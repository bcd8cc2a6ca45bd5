/** From the text of metrics to rates and quantiles, and who waits for whom. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { loadOf } from "../../../../src/pd/dashboard/load.js";
import { ratesOf } from "../../../../src/pd/dashboard/web/rates.js";
import type { LoadJson } from "../../../../src/pd/dashboard/web/types.js";
import { waitTrees } from "../../../../src/pd/dashboard/web/waits.js";

/** Metrics of a store that ran `fast` gets of at most 1 ms and `slow` ones of 1 to 100 ms. */
function metrics(fast: number, slow: number, cpu: number): string {
  const bucket = 'tikv_scheduler_command_duration_seconds_bucket{le="';
  return [
    "# TYPE tikv_storage_command_total counter",
    `tikv_storage_command_total{type="get"} ${fast + slow}`,
    `${bucket}0.001",type="get"} ${fast}`,
    `${bucket}0.1",type="get"} ${fast + slow}`,
    `${bucket}+Inf",type="get"} ${fast + slow}`,
    'tikv_other_total{type="get"} 5',
    `process_cpu_seconds_total ${cpu}`,
    "process_resident_memory_bytes 1000",
  ].join("\n");
}

function load(atMs: number, ...stores: string[]): LoadJson {
  return { atMs, stores: stores.map((text, i) => ({ id: i + 1, ...loadOf(text) })) };
}

test("rates and quantiles come from what happened between two looks", () => {
  const rates = ratesOf(load(0, metrics(1000, 0, 1)), load(2000, metrics(1098, 2, 2)));
  assert.is(rates?.commands.get("get"), 50);
  assert.is(rates?.cpu.get(1), 0.5);
  assert.is(rates?.memory.get(1), 1000);
  assert.ok((rates?.p50 as number) <= 0.001);
  assert.ok((rates?.p99 as number) > 0.001 && (rates?.p99 as number) <= 0.1);
});

test("a store that began again counts from zero, one that is away does not count", () => {
  const again = ratesOf(load(0, metrics(1000, 0, 9)), load(1000, metrics(10, 0, 1)));
  assert.is(again?.commands.get("get"), 10);
  assert.is(again?.cpu.get(1), 1);
  const silent = { id: 1, problem: "gone", commands: {}, cpuSeconds: 0, memoryBytes: 0 };
  assert.is(ratesOf(load(0, metrics(1, 0, 0)), { atMs: 1000, stores: [silent] }), undefined);
  const quiet = ratesOf(load(0, metrics(5, 5, 1)), load(1000, metrics(5, 5, 1)));
  assert.ok(Number.isNaN(quiet?.p99));
});

test("one store can be chosen", () => {
  const [before, now] = [load(0, metrics(0, 0, 0), metrics(0, 0, 0)), load(1000, metrics(1, 0, 0), metrics(7, 0, 0))];
  assert.is(ratesOf(before, now)?.commands.get("get"), 8);
  assert.is(ratesOf(before, now, 2)?.commands.get("get"), 7);
});

test("waiting transactions stand below those that they wait for; cycles end", () => {
  const wait = (txn: string, holder: string, waitMs = 1) => ({ txn, holder, waitMs, key: "6b" });
  const text = (waits: Parameters<typeof waitTrees>[0]): string => {
    const line = ({ txn, waiting }: ReturnType<typeof waitTrees>[number]): string =>
      `${txn}${waiting.length > 0 ? `(${waiting.map(line).join(" ")})` : ""}`;
    return waitTrees(waits).map(line).join(" ");
  };
  assert.is(text([wait("b", "a"), wait("c", "b", 5), wait("d", "a", 9), wait("y", "x")]), "a(d b(c)) x(y)");
  assert.is(text([wait("a", "b"), wait("b", "a")]), "b(a)");
  assert.is(text([]), "");
});

test.run();
