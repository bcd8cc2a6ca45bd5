/** A stream of PD with many requests waiting. */
import { once } from "node:events";
import { PassThrough } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { NULL_METRICS } from "../../../src/base/index.js";
import { serveStream } from "../../../src/pd/server/grpc/serve_stream.js";
import { pdMetrics } from "../../../src/pd/server/metrics.js";

test("a burst of heartbeats leaves turns for other work, and all are served in order", async () => {
  const call = new PassThrough({ objectMode: true });
  const sent = Array.from({ length: 2000 }, (_, i) => i);
  const served: unknown[] = [];
  const ended = once(call, "end");
  for (const request of [...sent, null]) call.push(request);
  const deps = { metrics: pdMetrics(NULL_METRICS) };
  serveStream(call as never, { service: "s", method: "m" }, deps, (one) => served.push(one));
  await nextTurn();
  assert.ok(served.length < 100, `${served.length} in one turn`);
  await ended;
  assert.equal(served, sent);
});

test.run();
