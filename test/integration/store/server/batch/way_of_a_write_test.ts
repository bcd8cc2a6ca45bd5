/**
 * The functions that a write passes in the client, and from the arrival of its message to its proposal, are those that
 * src/README.md lists. They are read from the stacks of a running client and store.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../../src/base/index.js";
import { RegionSender } from "../../../../../src/client/region/request.js";
import { fromBigInt, kvrpcpb, type tikvpb } from "../../../../../src/format/pb/index.js";
import { open } from "../../../../../src/open/index.js";
import { Store } from "../../../../../src/store/raftstore/store.js";
import { BatchCommands } from "../../../../../src/store/server/batch/commands.js";
import { sectionOf } from "../../../../support/docs/pages.js";
import { BatchClient, startServed } from "../../../../support/store/tikv_server.js";

const PAGE = "src/README.md";
const HINT = `the first table of this section in ${PAGE} lists other functions`;
const FRAMES_MAX = 100;

/** Returns the functions on the stack that lie in src, as "file function", the outermost first. */
function passed(): string[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  Error.stackTraceLimit = FRAMES_MAX;
  Error.prepareStackTrace = (_, sites) =>
    sites.flatMap((site) => {
      const path = site.getFileName() ?? "";
      // grpc-js or grpc/direct_read.ts cuts a message out of its stream; then it has arrived.
      const file = /node_modules|direct_read/.test(path) ? undefined : /\/src\/(.*)\.[jt]s$/.exec(path)?.[1];
      const name = site.getFunctionName()?.split(".").at(-1);
      // A function without a name is called where it stands.
      return file === undefined || !name || (name.startsWith("#") && file.startsWith("client/"))
        ? []
        : [`${file}.ts ${name}`];
    });
  try {
    return (new Error().stack as unknown as string[]).reverse();
  } finally {
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  }
}

/** Returns the functions that the first table of a section lists. */
function listed(heading: string): string[] {
  const rows = sectionOf(PAGE, heading).matchAll(/^\| (?:`([\w/.]+)`)? ?\| (`\w+`.*?) \|/gm);
  const found: string[] = [];
  let file = "";
  for (const [, named = file, functions = ""] of rows) {
    file = named;
    for (const [, name] of functions.matchAll(/`(\w+)`/g)) found.push(`${file} ${name}`);
  }
  return found;
}

/** Returns the functions that a request passes until its write is sent to the peer of its Region. */
async function wayOf(
  requestOf: (key: Uint8Array, context: kvrpcpb.IContext) => tikvpb.BatchCommandsRequest.IRequest,
): Promise<string[]> {
  const served = await startServed({ enableRequestBatch: true });
  const { wake } = BatchCommands.prototype;
  const { send } = Store.prototype;
  let arrived: string[] | undefined;
  let proposed: string[] | undefined;
  try {
    const batch = new BatchClient(served.connect());
    // The first request also waits for the stream to open.
    await batch.call(requestOf(utf8("first"), served.context));
    BatchCommands.prototype.wake = function (stream) {
      arrived ??= [...passed(), "store/server/batch/commands.ts wake"];
      wake.call(this, stream);
    };
    Store.prototype.send = function (regionId, message) {
      if (message.kind === "write") proposed ??= passed();
      return send.call(this, regionId, message);
    };
    await batch.call(requestOf(utf8("second"), served.context));
  } finally {
    BatchCommands.prototype.wake = wake;
    Store.prototype.send = send;
    await served.stop();
  }
  return [...(arrived ?? []), ...(proposed ?? [])];
}

test("a put of open() passes the functions that the page lists", async () => {
  const db = await open(":memory:");
  const { sendDirectNow } = RegionSender.prototype;
  let way: string[] | undefined;
  try {
    // The first put also finds the Region.
    await db.put("first", "v");
    RegionSender.prototype.sendDirectNow = function (...given) {
      way ??= passed();
      return sendDirectNow.apply(this, given);
    };
    await db.put("second", "v");
  } finally {
    RegionSender.prototype.sendDirectNow = sendDirectNow;
    await db.close();
  }
  assert.equal(way, listed("A put of `open()`"), HINT);
});

test("a put passes the functions that the page lists", async () => {
  const way = await wayOf((key, context) => ({ RawPut: { context, key, value: utf8("v") } }));
  assert.equal(way, listed("A write: RawPut"), HINT);
});

test("a prewrite passes the functions that the page lists", async () => {
  const { Op } = kvrpcpb;
  const way = await wayOf((key, context) => ({
    Prewrite: {
      context,
      mutations: [{ op: Op.Put, key, value: utf8("v") }],
      primaryLock: key,
      startVersion: fromBigInt(400n),
      lockTtl: fromBigInt(10_000n),
      txnSize: 1,
    },
  }));
  assert.equal(way, listed("A transaction of TiKV's clients"), HINT);
});

test.run();
