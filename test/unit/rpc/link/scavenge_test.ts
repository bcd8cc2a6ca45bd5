/**
 * The copies of large batches are freed by scavenges.
 * @alone
 */
import { setImmediate } from "node:timers/promises";
import { GCProfiler } from "node:v8";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../../src/base/index.js";
import { FRAME, FrameSender } from "../../../../src/rpc/link/frames.js";

test("sending large batches starts more scavenges than full collections", async () => {
  const [profiler, sender] = [new GCProfiler(), new FrameSender(() => {})];
  const body = new Uint8Array(MIB);
  profiler.start();
  for (let id = 0; id < 256; id++) {
    sender.write(FRAME.message, id, "", body);
    await setImmediate();
  }
  const kinds = profiler.stop().statistics.map(({ gcType }) => gcType);
  const [scavenges = 0, full = 0] = ["Scavenge", "MarkSweepCompact"].map(
    (kind) => kinds.filter((it) => it === kind).length,
  );
  assert.ok(scavenges >= 16 && scavenges > 4 * full, `${scavenges} scavenges, ${full} full collections`);
});

test.run();
