/**
 * The packed package under test runners, a framework, a bundler and libraries, with the manual's files.
 * @full
 * @registry
 * @timeout 900
 */
import { appendFileSync, cpSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { blocksOf } from "../support/docs/pages.js";
import { eventually } from "../support/eventually.js";
import { ANY_PORTS, Rutile } from "../support/process/rutile.js";
import { tmpDir } from "../support/tmp.js";
import { HOSTS, lazy, MANUAL, NODE, Project, testWith } from "./project.js";

const withTools = testWith("npm");
const project = lazy(() => new Project().withTools());
const ESBUILD = { line: [join(HOSTS, "npm/node_modules/.bin/esbuild")] };
/** The default of 5 s is too short for a machine that stalls. */
const PATIENT = "--testTimeout=120000";

const runTool = (name: string, ...args: string[]) => project().run(project().tool(name), ...args);

withTools("Jest needs no configuration, and ends by itself", async () => {
  const output = await runTool("jest", PATIENT, "--runInBand", "db.test.js", "cases.test.js");
  assert.match(output, "6 passed, 6 total");
});

withTools("Jest with timers that are fake before the package loads", async () => {
  const fake = JSON.stringify({ fakeTimers: { enableGlobally: true } });
  const files = ["db.test.js", "cases.test.js", "-t", "^(?!a cluster)"];
  assert.match(await runTool("jest", PATIENT, "--config", fake, ...files), "4 passed");
});

for (const pool of ["forks", "threads"]) {
  withTools(`Vitest in ${pool}`, async () => {
    const ofJest = readFileSync(join(project().folder, "db.test.js"), "utf8");
    project().write("db.test.mjs", `import { expect, test, vi as jest } from "vitest";\n${ofJest}`);
    const files = ["db.test.mjs", "cases.test.mjs"];
    const output = await runTool("vitest", "run", PATIENT, `--pool=${pool}`, "--maxWorkers=1", ...files);
    assert.match(output, "6 passed (6)");
  });
}

withTools("Keyv's own suite", async () => {
  const output = await runTool("vitest", "run", PATIENT, "keyv.test.mjs");
  assert.match(output, /Tests +(\d\d) passed \(\1\)/);
});

withTools("quadstore finds its quads, and its count is finite", async () => {
  assert.match(await project().run(NODE, "quads.mjs"), /^\d{3,}$/);
});

withTools("Node's require and import give the same module", async () => {
  const same = 'import("rutile").then(({ open }) => console.log(open === require("rutile").open))';
  assert.is(await project().run(NODE, "-e", same), "true");
});

/** Runs the manual's command that writes `file`. */
async function bundle(file: string): Promise<void> {
  const lines = blocksOf(MANUAL, "sh").flatMap(({ text }) => text.split("\n"));
  const command = lines.find((line) => line.startsWith("npx esbuild ") && line.endsWith(file));
  assert.ok(command, `the manual shows how to make ${file}`);
  await project().run(ESBUILD, ...command.split(" ").slice(2));
}

withTools("esbuild: a bundle that leaves the package external opens a directory", async () => {
  await bundle("bundle.mjs");
  assert.is(await project().run(NODE, "bundle.mjs", "./bundled"), "value");
});

withTools("esbuild: a whole bundle reaches a cluster, and says why it opens no directory", async () => {
  await bundle("whole.cjs");
  const alone = join(tmpDir("bundle"), "app/whole.cjs");
  cpSync(join(project().folder, "whole.cjs"), alone);
  const server = new Rutile(["start", "--memory", ...ANY_PORTS]);
  try {
    assert.is(await project().run(NODE, alone, `rutile://${(await server.ready()).pd}`), "value");
  } finally {
    await server.kill();
  }
  for (const target of ["./never", ":memory:"]) {
    const output = await project().run(NODE, alone, target);
    assert.match(output, /^RUTILE:\S*Unavailable .*"rutile" must stay external/, output);
  }
});

withTools("node:cluster: workers share a directory, and outlive its owner", async () => {
  assert.is(await project().run(NODE, "workers.mjs"), "1 2 3 4 5");
});

testWith("yarn")("Yarn's Plug'n'Play: threads find their packages, and no other preload", async () => {
  const own = new Project();
  const { env, line } = await own.withYarn();
  // Node's own thread for loaders runs it too, so it looks for the worker of the bundled engine.
  own.write("once.cjs", 'if (require("node:worker_threads").workerData?.binding) throw new Error("preloaded again");');
  const yarn = { line, env: { ...env, NODE_OPTIONS: "--require ./once.cjs" } };
  assert.match(await own.run(yarn, "visits.mjs"), /^3 visits$/m);
  const flags = ["-r", "./.pnp.cjs", "--loader", "./.pnp.loader.mjs"];
  assert.match(await own.run(NODE, ...flags, "visits.mjs"), /^3 visits$/m);
});

type Get = (path: string) => Promise<string>;

async function withNext(command: string, use: (get: Get) => Promise<void>): Promise<void> {
  const next = project().start(project().tool("next"), command, "-H", "127.0.0.1", "-p", "0");
  try {
    const origin = await eventually("Next.js serves", () => {
      assert.ok(next.isRunning(), next.output());
      return /(http:\/\/127\.0\.0\.1:\d+).*Ready/s.exec(next.output())?.[1];
    });
    await use(async (path) => {
      const answer = await fetch(origin + path);
      assert.is(answer.status, 200, next.output());
      return answer.text();
    });
  } finally {
    await next.stop();
  }
}

withTools("Next.js dev: a page and a route share a directory, also after an edit", () =>
  withNext("dev", async (get) => {
    assert.match(await get("/pages/1"), "page 1 is stored");
    assert.equal(Object.keys(JSON.parse(await get("/rendered"))), ["1"]);
    const edit = 'await db.json.put(["rendered", "edit"], process.pid);\n';
    appendFileSync(join(project().folder, "db.mjs"), edit);
    await eventually("the edit has run", async () => /"1".*"edit"/.test(await get("/rendered")));
  }),
);

withTools("Next.js build: several workers write, and the server finds their pairs", async () => {
  rmSync(join(project().folder, "data"), { recursive: true, force: true });
  await runTool("next", "build");
  await withNext("start", async (get) => {
    const { edit: _, ...pages }: Record<string, number> = JSON.parse(await get("/rendered"));
    assert.is(Object.keys(pages).length, 9);
    assert.ok(new Set(Object.values(pages)).size > 1, "several processes have rendered");
  });
});

test.run();
