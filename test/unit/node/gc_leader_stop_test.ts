/** PD's stop does not wait for its GC leader's attempts to connect. */
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { defaultsOf, PD_FIELDS } from "../../../src/base/config/index.js";
import { err, NULL_LOGGER } from "../../../src/base/index.js";
import { startGcLeader } from "../../../src/node/gc_leader_node.js";
import { memberEnvironment } from "../../../src/node/index.js";

test("a stop ends a round that cannot reach PD at its own address", async () => {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const gc = {
    isLedOutside: false,
    isBootstrapped: true,
    now: async () => 1n << 60n,
    state: async () => ({ gcSafePoint: 0n, barriers: [] }),
    oldestRead: async () => undefined,
    publish: async () => err("no round gets so far"),
  };
  // The grace is shorter than the client's attempts.
  const env = memberEnvironment({ ...NULL_LOGGER, setLevel() {}, reopen() {} }, 10_000, () => {});
  startGcLeader({ ...defaultsOf(PD_FIELDS), "gc.run-interval": 1 }, { address, gc }, undefined, env);
  await once(server, "connection");
  assert.ok(await env.shutdown.run().finally(() => server.close()));
});

test.run();
