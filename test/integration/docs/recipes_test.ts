/** The modules on the page of recipes do what the page says, each in a program of its own. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { blocksOf, compileStrictly, fileNameOf } from "../../support/docs/pages.js";
import { UserProgram } from "../../support/open/program.js";
import { ROOT } from "../../tidy/sources.js";

const BLOCKS = blocksOf("docs/guide/recipes.md", "ts");
const FILES = BLOCKS.map((block) => `${fileNameOf(block)}`);
/** Inside of the package, where "rutile" is what users import. */
const folder = mkdtempSync(join(ROOT, "build/recipes-"));
for (const block of BLOCKS) writeFileSync(join(folder, `${fileNameOf(block)}`), block.text);
test.after(() => rmSync(folder, { recursive: true }));

// The other tests run what this one writes.
test("the recipes compile as strict TypeScript", () => compileStrictly(folder, FILES));

const SERVE = `const serve = async (handler) => {
  const server = (await import("node:http")).createServer(handler);
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  return [server, "http://127.0.0.1:" + server.address().port];
};`;

function start(file: string, code: string): UserProgram {
  return new UserProgram(`
    import { deepEqual, rejects } from "node:assert/strict";
    import * as recipe from "${pathToFileURL(join(folder, file))}";
    const db = await open(":memory:");
    ${SERVE} ${code}`);
}

const CHECKS: Readonly<Record<string, string>> = {
  "files.mjs": `
    const chunks = Array.from({ length: 120 }, (_, i) => Buffer.alloc(65536, i));
    const whole = async (parts) => Buffer.from(await new Response(ReadableStream.from(parts)).arrayBuffer());
    await recipe.saveFile(db, "a", chunks);
    const reading = recipe.readFile(db, "a");
    const { value: head } = await reading.next();
    await recipe.saveFile(db, "a", ["new"]);
    deepEqual(Buffer.concat([head, await whole(reading)]).equals(Buffer.concat(chunks)), true);
    await rejects(recipe.saveFile(db, "a", (function* () { yield "half"; throw new Error("cut"); })()), /cut/);
    deepEqual([String(await whole(recipe.readFile(db, "a"))), await db.count({ prefix: ["chunk"] })], ["new", 1]);
    await rejects(recipe.readFile(db, "b").next(), /no file b/);`,
  "events.mjs": `
    const [server, url] = await serve((request, response) => recipe.sendEvents(db, request, response));
    const read = async (id, last) => {
      let text = "";
      for await (const part of (await fetch(url, { headers: { "last-event-id": id } })).body) {
        text += Buffer.from(part);
        if (text.includes(last)) break;
      }
      const all = (pattern) => [...text.matchAll(pattern)].map((match) => match[1]);
      return { id: all(/^id: (.*)/gm).at(-1), values: all(/"value":"(\\w+)"/g), text };
    };
    await db.json.put(["user", 1], "one");
    const first = await read("", "one");
    await db.json.batch().put(["user", 2], "two").put(["user", 3], "three").write();
    deepEqual([first.values, (await read(first.id, "three")).values], [["one"], ["two", "three"]]);
    deepEqual((await read(String(1_700_000_000_000n << 18n), "reset")).text, "id:\\nevent: reset\\ndata:\\n\\n");

    // The page's copy has the first of many pairs when the stream breaks, and that pair is deleted.
    await db.json.batchPut(Array.from({ length: 50 }, (_, i) => ({ key: ["user", 10 + i], value: "more" })));
    const copy = new Map();
    let id = "";
    const follow = async (isEnough) => {
      let text = "";
      for await (const part of (await fetch(url, { headers: { "last-event-id": id } })).body) {
        const events = (text + Buffer.from(part)).split("\\n\\n");
        text = events.pop();
        for (const event of events) {
          id = /^id: ?(.*)/m.exec(event)?.[1] ?? id;
          if (event.includes("event: reset")) copy.clear();
          else copy.set(...(({ key, value }) => [key[1], value])(JSON.parse(event.split("data: ")[1])));
          if (isEnough()) return;
        }
      }
    };
    await follow(() => copy.has(1));
    await db.delete(["user", 1]);
    await follow(() => copy.has(59));
    deepEqual([copy.has(1), copy.size], [false, 52]);
    server.close().closeAllConnections();`,
  "workers.mjs": `
    const runs = [];
    let onRun;
    for (const name of [() => "mails", () => ["mails", "eu"]]) {
      const load = (version) => recipe.restartWorker(db, name(), () => onRun(runs.push(version)));
      for (const version of [1, 2, 3]) {
        load("replaced");
        load(version);
        for (const _ of [1, 2]) await new Promise((resolve) => { onRun = resolve; db.json.queue(name()).add({}); });
      }
      deepEqual(runs.splice(0), [1, 1, 2, 2, 3, 3]);
    }
    deepEqual(globalThis.queueWorkers.size, 2);`,
};

for (const [file, check] of Object.entries(CHECKS)) {
  test(file, async () => {
    assert.is(await start(file, `${check} await db.close(); console.log("ok");`).output(), "ok");
  });
}

test("shutdown.mjs: two signals let a request finish, and the limit ends one that hangs", async () => {
  const stopWith = (limitMs: number, answer: string): UserProgram =>
    start(
      "shutdown.mjs",
      `const [server, url] = await serve(async (_, response) => {
        for (const _ of [1, 2])
          await new Promise((resolve) => process.once("SIGINT", resolve).kill(process.pid, "SIGINT"));
        await db.put("k", "v");
        ${answer}
      });
      recipe.stopOnSignal(server, db, ${limitMs});
      console.log(await (await fetch(url)).text());`,
    );
  assert.is(await stopWith(600_000, 'response.setHeader("connection", "close").end("done");').output(), "done");
  const hanging = stopWith(50, "");
  assert.equal([await hanging.ended, hanging.stderr], [1, ""]);
});

test("shutdown.mjs: neither a busy keep-alive connection nor one that falls idle holds it up", async () => {
  const program = start(
    "shutdown.mjs",
    `const { Agent, get } = await import("node:http");
    const signalled = new Promise((resolve) => process.once("SIGINT", resolve));
    let arrived = 0;
    const [server, url] = await serve(async (_, response) => {
      if (++arrived === 2) process.kill(process.pid, "SIGINT");
      await signalled;
      response.end();
    });
    server.keepAliveTimeout = 0;
    recipe.stopOnSignal(server, db, 600_000);
    const ask = (agent) =>
      new Promise((resolve) =>
        get(url, { agent }, (response) => response.resume().on("end", () => resolve(true)))
          .on("error", () => resolve(false)));
    const [idle, busy] = [1, 2].map(() => new Agent({ keepAlive: true }));
    const closed = new Promise((resolve) => server.on("close", resolve));
    deepEqual(await Promise.all([ask(idle), ask(busy)]), [true, true]);
    let further = 0;
    while (further < 100 && (await ask(busy))) further++;
    deepEqual(further <= 1, true);
    await closed;
    console.log("stopped");`,
  );
  assert.is(await program.output(), "stopped");
});

test("each recipe is tested", () => {
  assert.equal(
    FILES.map((file) => file.replace(".mts", ".mjs")).sort(),
    [...Object.keys(CHECKS), "shutdown.mjs"].sort(),
  );
});

test.run();
