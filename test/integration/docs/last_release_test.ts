/**
 * What a user of the last release must do, by the changelog. Each program of that release's manual, read from git, runs
 * on today's code: unchanged, or after an edit that the changelog gives and without which it fails. So do programs for
 * the calls that the manual described only in prose; these also run on that release, to show that they were right.
 * @full
 * @timeout 600
 */
import { mkdirSync, symlinkSync } from "node:fs";
import { basename, join } from "node:path";
import { pathToFileURL } from "node:url";
import { transformSync } from "esbuild";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { blocksOf, compileStrictly, fileNameOf, promised, TOUR } from "../../support/docs/pages.js";
import { assertPrints, outputOf, programsOf, SharedCluster, withFiles } from "../../support/docs/programs.js";
import { assertStoresSessions } from "../../support/docs/sessions.js";
import { filesAt, textAt } from "../../support/history.js";
import { programOf, LAST_RELEASE as RELEASE } from "../../support/procedures/old_builds.js";
import { tmpDir } from "../../support/tmp.js";
import { ROOT, textOf } from "../../tidy/sources.js";

interface Edit {
  /** The changelog's words for it. */
  readonly step: string;
  readonly from: string;
  readonly to: string;
}

const MEMORY = 'import { open } from "rutile";\nconst db = await open(":memory:");';
const CLUSTER = `import { Cluster } from "rutile/testing";
  const cluster = new Cluster({ stores: 1, mode: "inProcess", memory: true });
  await cluster.start();
  await cluster.ready();
  const { pdEndpoints } = cluster;`;

/** Programs for what the manual said in prose. */
const DESCRIBED: Readonly<Record<string, string>> = {
  "write skew": `${MEMORY}
    let attempts = 0;
    const elsewhere = process.getBuiltinModule("node:async_hooks").AsyncLocalStorage.snapshot();
    await db.transaction(async (txn) => {
      await txn.get("read");
      if (attempts++ === 0) await elsewhere(() => db.put("read", "changed"));
      await txn.put("written", "v");
    });
    console.log(attempts); // → 2
    await db.close();`,
  "a call on db": `${MEMORY}
    await db.transaction(async (txn) => {
      if ((await txn.get("seen")) === undefined) await db.put("seen", "yes");
      await txn.put("written", "v");
    });
    console.log(await db.text.get("seen")); // → yes
    await db.close();`,
  "a report under traffic": `${MEMORY}
    const traffic = setInterval(() => db.put(["row", Date.now()], "v").catch(() => {}), 20);
    await db.transaction(async (txn) => {
      const rows = await txn.count({ prefix: ["row"] });
      await new Promise((resolve) => setTimeout(resolve, 500));
      await txn.put("total", String(rows));
    }, { retry: 2 }).finally(() => clearInterval(traffic));
    console.log((await db.get("total")) !== undefined); // → true
    await db.close();`,
  "no expiry": `${MEMORY}
    await db.put("k", "v", { ttlSeconds: Infinity });
    console.log(await db.ttl("k")); // → Infinity
    await db.close();`,
  "jobs as keys": `import { open } from "rutile";
    const db = await open(":memory:", { internalKeys: true });
    await db.queue(["mails"]).add("v");
    console.log((await db.count({ prefix: ["mails"] })) > 0); // → true
    await db.close();`,
  "a raw client": `import { connect } from "rutile/client";
    ${CLUSTER}
    try {
      await using client = await connect({ pdEndpoints });
      console.log(await client.increment("n")); // → 1
    } finally {
      await cluster.stop();
    }`,
  "the raw keys of a test cluster": `import { connect } from "rutile/client";
    ${CLUSTER}
    await (await cluster.client({ kind: "raw" })).put("k", "v");
    const raw = await connect(pdEndpoints);
    console.log(await raw.text.get("k")); // → v
    await raw.close();
    await cluster.stop();`,
  "the ids of a test cluster": `${CLUSTER}
    const [region] = await cluster.regions();
    console.log(region.id + 1 > region.id); // → true
    await cluster.stop();`,
};

/** By the name of the program. A step of the changelog that changes a program belongs here. */
const EDITS: Readonly<Record<string, readonly Edit[]>> = {
  "a call on db": [{ step: "Use `txn`, or pass `{ txn }`", from: "await db.put(", to: "await txn.put(" }],
  "a report under traffic": [
    { step: 'or pass `isolation: "snapshot"`', from: "retry: 2", to: 'isolation: "snapshot"' },
  ],
};

/** Checks that `run` passes with all edits of the program, and fails if one is left out. */
async function assertWorks(name: string, text: string, run: (text: string) => Promise<unknown>): Promise<void> {
  const edits = EDITS[name] ?? [];
  const edited = (taken: readonly Edit[]): string =>
    taken.reduce((now, { from, to }) => now.replaceAll(from, to), text);
  await run(edited(edits));
  for (const edit of edits) {
    const [without] = await Promise.allSettled([run(edited(edits.filter((other) => other !== edit)))]);
    assert.is(without.status, "rejected", `${name} does not need "${edit.to}" in place of "${edit.from}"`);
  }
}

/** Returns a test module of the release as JavaScript that reads that release's pages, with today's test support. */
function moduleOfRelease(path: string): string {
  const built = pathToFileURL(join(ROOT, "build/js", path));
  const source = textAt(RELEASE, path)
    .replace(/^(import .* from )"(\.[^"]+)"/gm, (_, head, specifier) => `${head}"${new URL(specifier, built)}"`)
    .replace(/\bblocksOf\(([^)]+)\)/g, `blocksOf($1, "${RELEASE}")`);
  assert.match(source, RELEASE, `${path} reads a page`);
  return transformSync(source, { loader: "ts" }).code;
}

/** Returns a project that has installed today's package. */
function newProject(): string {
  const project = tmpDir("last-release");
  mkdirSync(join(project, "node_modules/.bin"), { recursive: true });
  symlinkSync(ROOT, join(project, "node_modules/rutile"));
  symlinkSync(join(ROOT, "build/app/src/cli/main.js"), join(project, "node_modules/.bin/rutile"));
  return project;
}

/** Programs that use the files which the pages show, by the name of the file. */
const USERS_OF_FILES: Readonly<Record<string, string>> = {
  // What this file needs of Jest. test/hosts runs the real one.
  "db.test.js": `import { equal } from "node:assert/strict";
    import { mock } from "node:test";
    globalThis.jest = { useFakeTimers: () => mock.timers.enable() };
    globalThis.expect = (found) => ({ toBe: (expected) => equal(found, expected) });
    globalThis.test = (name, body) => body().then(() => console.log(name)); // → keeps a pair
    await import("./db.test.cjs");`,
  "db.mjs": `import { db } from "./db.mjs";
    console.log(await db.increment("n")); // → 1`,
  "next.config.mjs": `import config from "./next.config.mjs";
    console.log(import.meta.resolve(config.serverExternalPackages[0]).endsWith(".js")); // → true`,
};

const test = suite("programs of the last release");
const cluster = new SharedCluster();
test.after(() => cluster.stop());

const old = await programOf(RELEASE);
const pages = old ? filesAt(RELEASE, "README.md", "docs").filter((path) => path.endsWith(".md")) : [];
const programs = pages.filter((page) => page !== TOUR).flatMap((page) => programsOf(page, RELEASE));
const files = pages.flatMap((page) => blocksOf(page, "js", RELEASE)).filter(fileNameOf);
const withHistory = old ? test : test.skip;

test("the changelog gives each edit", () => {
  const changelog = textOf("docs/reference/changelog.md").replace(/\s+/g, " ");
  const steps = Object.values(EDITS).flatMap((edits) => edits.map(({ step }) => step));
  assert.equal(
    steps.filter((step) => !changelog.includes(step)),
    [],
  );
});

withHistory("each program, file and edit is tried", () => {
  assert.is(programs.length, 18);
  for (const { name, text } of programs) assert.ok(promised(text).length > 0, name);
  assert.equal(files.map(fileNameOf), Object.keys(USERS_OF_FILES));
  assert.equal(
    pages.filter((page) => blocksOf(page, "ts", RELEASE).length > 0),
    ["docs/guide/example.md", "docs/guide/recipes.md"],
  );
  assert.equal(
    filesAt(RELEASE, "docs/example").map((path) => basename(path)),
    ["main.mjs", "session_store.mjs", "shop.mjs"],
  );
  const names = [...programs.map(({ name }) => name), ...Object.keys(DESCRIBED)];
  for (const name of Object.keys(EDITS)) assert.ok(names.includes(name), name);
});

for (const { name, text } of programs) {
  test(name, async () => assertWorks(name, await cluster.pointAt(text), assertPrints));
}

for (const block of files) {
  const name = `${fileNameOf(block)}`;
  // The folder is inside of this package, where .js means an ES module.
  test(name, () => assertPrints(`${USERS_OF_FILES[name]}`, { [name.replace(/\.js$/, ".cjs")]: block.text }));
}

withHistory("the tour, with its commands", () =>
  withFiles({ "tour.mjs": moduleOfRelease("test/support/docs/tour.ts") }, async (folder) => {
    const { takeTour } = await import(pathToFileURL(join(folder, "tour.mjs")).href);
    await takeTour(newProject());
  }),
);

withHistory("the recipes pass the tests that they had", async () => {
  assert.match(await outputOf(moduleOfRelease("test/integration/docs/recipes_test.ts")), /Passed: +7\b/);
});

withHistory("the example: its program, its session store and its types", async () => {
  const fileOf = (name: string): string => textAt(RELEASE, `docs/example/${name}`);
  await assertPrints(fileOf("main.mjs"), { "shop.mjs": fileOf("shop.mjs") });
  await assertStoresSessions(fileOf("session_store.mjs"));
  const [types] = blocksOf("docs/guide/example.md", "ts", RELEASE);
  await withFiles({ "shop.ts": types?.text ?? "none" }, (folder) => compileStrictly(folder, ["shop.ts"]));
});

for (const [name, text] of Object.entries(DESCRIBED)) {
  withHistory(name, async () => {
    const onRelease = text.replace(/"rutile(?:\/(\w+))?"/g, (_, room = "open") =>
      JSON.stringify(pathToFileURL(join(`${old?.main}`, `../../${room}/index.js`))),
    );
    await assertPrints(onRelease, {}, { ...process.env, ...old?.env });
    await assertWorks(name, text, assertPrints);
  });
}

test.run();
