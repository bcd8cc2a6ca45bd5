/**
 * Large answers over a narrow link: who reads steadily is served however long it takes, pings of
 * both sides are answered meanwhile, and so are other calls.
 * @full
 * @alone
 */
import { Client, credentials } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../../src/base/index.js";
import { LogLines } from "../../../../support/log_lines.js";
import { Cable } from "../../../../support/net/cable.js";
import { BatchClient, type Served, startServed, unary } from "../../../../support/store/tikv_server.js";
import { REAL_CLOCK } from "../../../../support/time/clocks.js";

import { stall } from "../../../../support/time/stall.js";

const VALUE_BYTES = 7 << 20;
/** The value takes three and a half seconds. */
const BYTES_PER_SECOND = 2 << 20;
const KEY = utf8("large");
/** Whatever ends a connection or a stream does it sooner than that. */
const SERVER = { keepaliveTimeMs: 300, keepaliveTimeoutMs: 1000, slowReaderTimeoutMs: 2000 };

/** A client that lets the server send as much at once as client-go does, and pings. */
function connect(port: number): Client {
  return new Client(`127.0.0.1:${port}`, credentials.createInsecure(), {
    "grpc.use_local_subchannel_pool": 1,
    "grpc.max_receive_message_length": -1,
    "grpc.enable_retries": 0,
    "grpc-node.flow_control_window": 128 << 20,
    "grpc.keepalive_time_ms": 300,
    "grpc.keepalive_timeout_ms": 300_000,
  });
}

/** Runs `ask` with a client behind a slow link to a store that has the value. */
async function overSlowLink(ask: (client: Client, served: Served) => Promise<void>): Promise<void> {
  const logs = new LogLines();
  const served = await startServed({ clock: REAL_CLOCK, server: SERVER, logger: logs });
  const link = new Cable(BYTES_PER_SECOND);
  const client = connect(await link.open(served.server.port));
  try {
    const value = Buffer.alloc(VALUE_BYTES, 1);
    await unary(served.connect(), "RawPut", { context: served.context, key: KEY, value });
    await ask(client, served);
    assert.is(link.opened, 1, "one connection all the time");
    assert.equal(
      logs.lines.filter(({ level }) => level !== "info"),
      [],
    );
  } finally {
    client.close();
    link.close();
    await served.stop();
  }
}

/**
 * Checks that small calls are answered while `large` is under way, as pings then are. The process
 * stalls once for longer than any limit of the server.
 */
async function overtake(client: Client, { context }: Served, large: Promise<unknown>) {
  let isUnderWay = true;
  const length = large.finally(() => {
    isUnderWay = false;
  });
  let small = 0;
  for (; isUnderWay; small++) {
    await unary(client, "RawGet", { context, key: utf8("none") });
    if (small === 1) stall(SERVER.slowReaderTimeoutMs + 100);
  }
  assert.is(await length, VALUE_BYTES);
  assert.ok(small >= 3, `${small} small answers beside the large one`);
}

test("a unary answer, and small ones that overtake it", () =>
  overSlowLink((client, served) => {
    const large = unary(client, "RawGet", { context: served.context, key: KEY });
    return overtake(
      client,
      served,
      large.then(({ value }) => value.length),
    );
  }));

test("an answer in a BatchCommands stream, and small ones that overtake it", () =>
  overSlowLink((client, served) => {
    const batch = new BatchClient(client);
    const large = Promise.race([
      batch.call({ RawGet: { context: served.context, key: KEY } }).then(([answer]) => answer?.RawGet?.value.length),
      batch.ended.then((error) => error?.message),
    ]);
    return overtake(client, served, large);
  }));

test.run();
