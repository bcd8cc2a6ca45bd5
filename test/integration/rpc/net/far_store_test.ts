/**
 * The connections of a client to a store that is far away.
 *
 * @alone
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KIB, MIB, utf8 } from "../../../../src/base/index.js";
import type { SendReply } from "../../../../src/client/rpc/batch_conn.js";
import { RpcPool } from "../../../../src/client/rpc/pool.js";
import type { kvrpcpb } from "../../../../src/format/pb/index.js";
import { SteppedLink } from "../../../support/net/stepped_link.js";
import { startServed } from "../../../support/store/tikv_server.js";

const LIMITS = { batchSizeMax: 128, pendingMax: 200, pendingBytesMax: 5 * MIB };
const LARGE = Buffer.alloc(4 * MIB, "large");

const outcomes = (replies: readonly SendReply[]): string[] =>
  replies.map((reply) => (reply.ok ? "ok" : reply.error.kind));

for (const batchCommands of [true, false]) {
  test(`much data takes few round trips each way; batchCommands: ${batchCommands}`, async () => {
    const served = await startServed();
    const link = await SteppedLink.open(served.server.port);
    const pool = new RpcPool({ batchCommands, ...LIMITS });
    const send = (command: "RawGet" | "RawPut" | "RawDelete", key: string, value?: Buffer) =>
      pool.send(link.address, command, { context: served.context, key: utf8(key), value }, 600_000);
    const carry = async (...sent: Promise<SendReply>[]): Promise<SendReply[]> => {
      const { roundTrips } = await link.carry(Promise.all(sent));
      assert.ok(roundTrips <= 16, `${roundTrips} round trips`);
      return Promise.all(sent);
    };
    try {
      await carry(send("RawPut", "small", Buffer.alloc(KIB)), send("RawGet", "small"));
      await carry(send("RawPut", "order", LARGE), send("RawDelete", "order"));
      const [left] = await carry(send("RawGet", "order"));
      // Unary calls are streams of their own, and have no order.
      assert.ok(!batchCommands || (left?.ok && (left.value as kvrpcpb.RawGetResponse).notFound));
      const puts = await carry(send("RawPut", "a", LARGE), send("RawPut", "b", LARGE));
      assert.equal(outcomes(puts), ["ok", "tooMany"]);

      const many = Array.from({ length: LIMITS.pendingMax - 1 }, (_, i) =>
        send("RawPut", `k${i}`, Buffer.alloc(16 * KIB)),
      );
      const [got, ...rest] = await carry(send("RawGet", "a"), send("RawGet", "a"), ...many);
      assert.ok(got?.ok && LARGE.equals((got.value as kvrpcpb.RawGetResponse).value));
      assert.equal(outcomes(rest), ["tooMany", ...many.map(() => "ok")], "both share the limits");
      assert.is(link.opened, 2);
    } finally {
      pool.close();
      link.close();
      await served.stop();
    }
  });
}

test.run();
