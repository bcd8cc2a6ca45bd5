/** When a link ends its connection, with a session of the test. */
import { EventEmitter } from "node:events";
import { constants, type ServerHttp2Session } from "node:http2";
import { PassThrough } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KIB } from "../../../../src/base/index.js";
import { GrpcLink, LINK_DEFAULTS, type LinkOptions } from "../../../../src/rpc/net/grpc_link.js";
import { eventually } from "../../../support/eventually.js";

const HOUR_MS = 3_600_000;

/** Its peer answers no ping. */
class SilentSession extends EventEmitter {
  readonly goaways: number[] = [];
  isClosed = false;
  destroyed = false;

  ping(): void {}

  goaway(code: number): void {
    this.goaways.push(code);
  }

  close(): void {
    this.isClosed = true;
  }

  destroy(): void {
    this.destroyed = true;
    this.emit("close");
  }
}

function setUp(options: Partial<LinkOptions>) {
  const session = new SilentSession();
  // Without a refill the counts do not depend on the speed of the machine.
  const all = { ...LINK_DEFAULTS, resetRatePerSecond: 0, ...options };
  const link = new GrpcLink(session as unknown as ServerHttp2Session, all);
  const reset = (calls: number): void => {
    for (let i = 0; i < calls; i++) {
      link.onCall();
      link.onEnd(true);
    }
  };
  return { link, reset, session };
}

test("beyond 500 resets the client is told to leave, and the running call goes on", () => {
  const { link, reset, session } = setUp({});
  link.onCall();
  reset(500);
  assert.equal(session.goaways, []);
  reset(1);
  assert.equal(session.goaways, [constants.NGHTTP2_NO_ERROR]);
  reset(1000);
  assert.not(session.isClosed || session.destroyed);
});

test("without another call the connection ends at 900 resets", () => {
  const { reset, session } = setUp({});
  reset(899);
  assert.equal([session.goaways, session.isClosed], [[], false]);
  reset(1);
  assert.equal([session.goaways, session.isClosed], [[constants.NGHTTP2_ENHANCE_YOUR_CALM], true]);
});

test("an unanswered ping has the keepalive timeout, or the slow reader's behind answers", async () => {
  const sessionOf = (isSending: boolean, keepaliveTimeoutMs: number, slowReaderTimeoutMs: number) => {
    const { link, session } = setUp({
      keepaliveTimeMs: 1,
      keepaliveTimeoutMs,
      slowReaderTimeoutMs,
    });
    if (isSending)
      link.send(
        new PassThrough(),
        Buffer.alloc(128 * KIB),
        () => {},
        () => {},
      );
    return session;
  };
  const kept = [sessionOf(true, 1, HOUR_MS), sessionOf(false, HOUR_MS, 1)];
  const ended = [sessionOf(false, 20, HOUR_MS), sessionOf(true, HOUR_MS, 20)];
  await eventually("two connections end", () => ended.every(({ destroyed }) => destroyed));
  assert.equal(
    kept.map(({ destroyed }) => destroyed),
    [false, false],
  );
  for (const session of kept) session.destroy();
});

test.run();
