/**
 * A Nitro application that is built with the packed package and the manual's settings, and is killed.
 * @full
 * @registry
 * @timeout 600
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { sectionOf } from "../support/docs/pages.js";
import { eventually } from "../support/eventually.js";
import { ROOT } from "../support/interop.js";
import { Subprocess } from "../support/process/subprocess.js";
import { tmpDir } from "../support/tmp.js";

const NITRO = "nitropack@2.14.0";
const SETTINGS = /```json\n(.*?)```/s.exec(sectionOf("docs/guide/client.md", "Nuxt and Nitro"))?.[1];

const FILES = {
  "package.json": '{ "name": "site", "type": "module" }',
  "nitro.config.ts": `export default { ...${SETTINGS}, compatibilityDate: "2025-01-01",
    preset: "node-listener", prerender: { routes: ["/about"] } };`,
  "routes/about.ts": `export default defineEventHandler(async () =>
    "has " + (await useStorage("data").hasItem("count")));`,
  "routes/cached.ts": `export default defineCachedEventHandler(() => String(process.pid),
    { base: "data", maxAge: 3600 });`,
  "routes/visit.ts": `export default defineEventHandler(async () => {
    const data = useStorage("data");
    const before = { count: await data.getItem("count"), bytes: (await data.getItemRaw("bytes"))?.toString("hex") };
    await data.setItem("count", (before.count ?? 0) + 1, { ttl: 3600 });
    await data.setItemRaw("bytes", Buffer.from([0xff, 0]));
    return { ...before, expires: (await data.getMeta("count")).ttl > 0, cached: (await data.getKeys("nitro")).length };
  });`,
};

function build(site: string): void {
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^npm_|^INIT_CWD/i.test(name)));
  const run = (cwd: string, program: string, ...args: string[]): string =>
    execFileSync(program, args, { cwd, env, encoding: "utf8" }).trim();
  for (const [name, text] of Object.entries(FILES)) {
    mkdirSync(dirname(join(site, name)), { recursive: true });
    writeFileSync(join(site, name), text);
  }
  const tarball = run(ROOT, "npm", "pack", "--silent", "--ignore-scripts", "--pack-destination", site)
    .split("\n")
    .at(-1);
  run(site, "npm", "install", "--no-audit", "--no-fund", "--prefer-offline", `./${tarball}`, NITRO);
  run(site, process.execPath, "node_modules/.bin/nitro", "build");
}

async function served<T>(site: string, use: (get: (path: string) => Promise<string>) => Promise<T>): Promise<T> {
  // Nitro takes port 0 for its default port, so the test serves the built handler itself.
  const program = `const { listener } = await import("./.output/server/index.mjs");
    const server = (await import("node:http")).createServer(listener);
    server.listen(0, "127.0.0.1", () => console.log(server.address().port));`;
  const server = new Subprocess([process.execPath, "--input-type=module", "-e", program], {
    cwd: site,
    stdio: ["ignore", "pipe", 2],
  });
  try {
    const port = await server.until("Nitro listens", () => server.lines[0]);
    return await use(async (path) => (await fetch(`http://127.0.0.1:${port}/${path}`)).text());
  } finally {
    await server.kill();
  }
}

test("items, bytes, expiries and cached answers outlast the server", async () => {
  const site = tmpDir("site");
  build(site);
  const cached = await served(site, async (get) => {
    assert.equal(
      [await get("about"), JSON.parse(await get("visit"))],
      ["has false", { count: null, expires: true, cached: 0 }],
    );
    const answer = await get("cached");
    await eventually("the cache", async () => JSON.parse(await get("visit")).cached === 1);
    return answer;
  });
  await served(site, async (get) => {
    const { bytes, count } = JSON.parse(await get("visit"));
    assert.equal([bytes, count > 1, await get("cached")], ["ff00", true, cached]);
  });
});

test.run();
