/** A watch on a store that has stopped its resolved timestamps, in virtual time. */
import "../../support/time/virtual_clocks.js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MINUTE_MS, NULL_LOGGER } from "../../../src/base/index.js";
import { tsPhysical } from "../../../src/format/codec/index.js";
import { startEmbedded } from "../../../src/node/embedded.js";
import { embeddedConfig } from "../../../src/node/thread/program.js";
import { Link } from "../../../src/rpc/link/index.js";
import { pipePair } from "../../../src/rpc/link/pipe.js";
import { connectInside } from "../../support/open/inside.js";
import { pass, within } from "../../support/time/virtual_process.js";

type Db = Awaited<ReturnType<typeof connectInside>>;

const call = <T>(work: Promise<T>): Promise<T> => within(200, work);

async function withStore(use: (db: Db) => Promise<void>): Promise<void> {
  const node = await within(5000, startEmbedded("", embeddedConfig({}), NULL_LOGGER));
  const [own, other] = pipePair();
  node.serve(other);
  const inside = { ...node, stampsWrites: true, release: node.stop };
  const db = await call(connectInside(new Link(own), node.keyMode, inside));
  try {
    await use(db);
  } finally {
    await within(MINUTE_MS, db.close());
  }
}

/** Keeps the messages of all change feeds from their watches, as a program does that blocks its thread. */
let held: (() => void)[] | undefined;
const { open } = Link.prototype;
Link.prototype.open = function (path, events, ...rest) {
  const onMessage: typeof events.onMessage = (bytes) => {
    const copy = new Uint8Array(bytes);
    if (held === undefined) events.onMessage(bytes);
    else held.push(() => events.onMessage(copy));
  };
  return open.call(this, path, path.includes("ChangeFeed") ? { ...events, onMessage } : events, ...rest);
};

test("an expiry is reported on time although the last resolved timestamp has arrived late", () =>
  withStore(async (db) => {
    await call(db.put("k", "1", { ttlSeconds: 50 }));
    const watch = db.watch("k");
    await call(watch.ready);
    const expiry = watch.next();
    await pass(15_000);
    held = [];
    await call(db.put("other", "1"));
    await pass(30_000);
    for (const deliver of held) deliver();
    held = undefined;
    const { value } = await within(MINUTE_MS, expiry);
    const lateMs = Date.now() - Number(tsPhysical(value?.timestamp ?? 0n));
    assert.ok(lateMs < 1500, `${lateMs} ms late`);
  }));

test.run();
