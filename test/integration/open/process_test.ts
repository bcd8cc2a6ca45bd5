/**
 * What open() does to the process of a user, and to a directory that other processes use too.
 *
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @full
 */
import { readdirSync, readFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { librocksdbLoads } from "../../support/engine/librocksdb.js";
import { UserProgram } from "../../support/open/program.js";
import { ANY_PORTS, Rutile } from "../../support/process/rutile.js";
import { requires } from "../../support/requires.js";
import { tmpDir } from "../../support/tmp.js";

const binding = process.env.RUTILE_ENGINE ?? "rocksdb";
const each = binding !== "librocksdb" || requires("librocksdb", librocksdbLoads) ? test : test.skip;
/** For what does not depend on the binding. */
const once = binding === "rocksdb" ? test : () => {};
const config = { "engine.binding": binding };
const OPEN = `const db = await open(args[0], { config: ${JSON.stringify(config)} });`;

each("a program has one socket, and no handler and no output of ours, and ends after close()", async () => {
  const program = new UserProgram(
    `import { readdirSync, readlinkSync } from "node:fs";
    const link = (fd) => { try { return readlinkSync("/proc/self/fd/" + fd); } catch { return ""; } };
    const sockets = () => readdirSync("/proc/self/fd").filter((fd) => link(fd).startsWith("socket:"));
    const EVENTS = ["SIGINT", "SIGTERM", "SIGHUP", "uncaughtException", "unhandledRejection"];
    const state = () => JSON.stringify(EVENTS.map((it) => process.listenerCount(it)));
    const [before, socketsBefore] = [state(), sockets().length];
    ${OPEN}
    await db.put("k", "v");
    await db.snapshot();
    console.log(state() === before, sockets().length - socketsBefore, await db.text.get("k"));
    await db.close();`,
    tmpDir("open"),
  );
  assert.is(await program.output(), "true 1 v");
});

each("a program that exits while its store loads C libraries keeps its exit code", async () => {
  for (const library of ["koffi", binding === "librocksdb" ? binding : ".node"]) {
    for (const delayMs of [0, 2, 5]) {
      const program = new UserProgram(
        `import { readFileSync } from "node:fs";
        const exit = () => setTimeout(() => process.exit(3), ${delayMs});
        setInterval(() => readFileSync("/proc/self/maps", "utf8").includes("${library}") && exit(), 1);
        ${OPEN} exit();`,
        tmpDir("open"),
      );
      assert.equal([await program.ended, program.stderr], [3, ""]);
    }
  }
});

each("a second process is told what to do; what was acknowledged outlives kill -9 and exit", async () => {
  const dir = tmpDir("open");
  const counter = new UserProgram(`${OPEN} for (;;) console.log(await db.increment("n"));`, dir);
  await counter.printed("\n20\n");
  const refusal = await rejection(open(dir, { config }));
  assert.match(refusal, `RUTILE:Engine:Locked: ${dir} is open in process ${counter.child.pid}`);
  assert.match(refusal, "{ shared: true }");
  counter.child.kill("SIGKILL");
  await counter.ended;
  const acknowledged = Number(counter.stdout.trimEnd().split("\n").at(-1));

  const leaves = `${OPEN} await db.json.put(["last"], await db.json.get("n")); process.exit(0);`;
  await new UserProgram(leaves, dir).output();
  const db = await open(dir, { config });
  const found = await db.json.get<number>(["last"]).finally(() => db.close());
  assert.ok(found === acknowledged || found === acknowledged + 1, `${found} of ${acknowledged}`);
});

each("a directory goes from open() to rutile start and back, again and again", async () => {
  const dir = tmpDir("open");
  const count = async (target: string): Promise<number> => {
    const db = await open(target, { config, ...PATIENT });
    return db.increment(["visits", 1]).finally(() => db.close());
  };
  for (const round of [0, 1]) {
    assert.is(await count(dir), 2 * round + 1);
    const server = new Rutile(["start", ...ANY_PORTS, "--data-dir", dir], {
      env: { RUTILE_ENGINE_BINDING: binding },
    });
    try {
      const pd = (await server.ready()).pd as string;
      assert.is(await count(`rutile://${pd}`), 2 * round + 2);
      assert.not.match((await runCtl("--pd", pd, "store")).out, "in-process");
      assert.match(await rejection(count(dir)), /^RUTILE:Engine:Locked/);
      assert.equal(await server.stop(), { code: 0, signal: null });
      assert.is(server.stderr, "");
    } finally {
      await server.kill();
    }
  }
  assert.is(await count(dir), 5);
});

once("a program that opens a directory loads no gRPC and no SDK for S3", async () => {
  const program = `import { createRequire } from "node:module";
    ${OPEN} await db.put("k", "v"); await db.close();
    console.log(Object.keys(createRequire(import.meta.url).cache).join());`;
  const loaded = await new UserProgram(program, tmpDir("open")).output();
  assert.match(loaded, /app.lazy.index/);
  assert.not.match(loaded, /node_modules.(@grpc|fastest-levenshtein|heap-js|pino|re2js)|lazy.s3/);
});

once("a program that opens only URLs loads no server code", async () => {
  const server = new Rutile(["start", ...ANY_PORTS, "--memory"]);
  try {
    const program = new UserProgram(
      `import { Session } from "node:inspector";
      const db = await open(args[0] + "?connectTimeoutMs=60000");
      await db.json.put(["user", 1], 1, { ttlSeconds: 60 });
      await db.json.transaction((txn) => txn.scan({ prefix: ["user"] }).toArray());
      await db.close();
      const session = new Session();
      session.connect();
      const urls = [];
      session.on("Debugger.scriptParsed", ({ params }) => urls.push(params.url));
      session.post("Debugger.enable");
      session.disconnect();
      console.log(urls.join("\\n"));`,
      `rutile://${(await server.ready()).pd}`,
    );
    const urls = (await program.output()).split("\n").filter((url) => url.startsWith("file:"));
    // The joined files name each module that they hold in a comment.
    const ownModule = /^\/\/ \S*build\/js\/src\/((?:(?:format|rpc)\/)?\w+)/gm;
    const folders = urls
      .filter((url) => url.includes("/app/"))
      .flatMap((url) => [...readFileSync(new URL(url), "utf8").matchAll(ownModule)])
      .map(([, folder]) => folder);
    assert.equal([...new Set(folders)].sort(), [
      "base",
      "client",
      "format/codec",
      "format/pb",
      "format/region",
      "open",
      "pd_client",
      "rpc/grpc",
      "rpc/link",
      "rpc/tls",
    ]);
    assert.equal(
      urls.filter((url) => /node_modules\/(koffi|pino|prom-client|rocksdb)\//.test(url)),
      [],
    );
  } finally {
    await server.kill();
  }
});

once("open() and connect() refuse a Node that is too old, before they touch anything", async () => {
  const code = `import { ClientError, connect } from "rutile";
    Object.defineProperty(process.versions, "node", { value: "20.20.2" });
    for (const call of [() => open(args[0]), () => open(":memory:"), () => open(args[1]), () => connect(args[1])]) {
      await call().catch((error) => console.log(error instanceof ClientError, error.code, error.message));
    }`;
  const dir = tmpDir("old-node");
  const printed = await new UserProgram(code, dir, "rutile://127.0.0.1:1").output();
  const refusal = "true RUTILE:Client:NodeTooOld Node.js 20.20.2 is too old; install 26 or newer.";
  assert.equal([printed.split("\n"), readdirSync(dir)], [Array(4).fill(refusal), []]);
});

test.run();
