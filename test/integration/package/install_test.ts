/**
 * The package in somebody else's project: from a tarball and from git, served, used and type-checked.
 * And in the image of docs/deploy.
 * @full
 * @variants SOURCE=tarball,image,git
 * @registry
 * @timeout 900
 */
import { execFile, execFileSync, spawnSync } from "node:child_process";
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { withBucket } from "../../support/backup/s3_bucket.js";
import { type Container, composeServices, Image, type Service } from "../../support/docs/image.js";
import { blocksOf, PAGES } from "../../support/docs/pages.js";
import { takeTour } from "../../support/docs/tour.js";
import { eventually } from "../../support/eventually.js";
import { etcdPresent, Machines, sameLine } from "../../support/hosts/machines.js";
import { ANY_PORTS, Rutile } from "../../support/process/rutile.js";
import { hasProgram, registryPresent, requires } from "../../support/requires.js";
import { tmpDir } from "../../support/tmp.js";
import { textOf } from "../../tidy/sources.js";

const ROOT = join(dirname(fileURLToPath(import.meta.url)), "../../../../..");
const TARBALL_BYTES_MAX = 13_500_000;
const isFrom = (source: string): boolean => (process.env.SOURCE ?? source) === source;
const registry = registryPresent();

/** Runs a program to its end; throws with what it printed when it fails. */
function run(cwd: string, program: string, ...args: string[]): string {
  // npm tells its children where it was called; these are of another project.
  const own = Object.entries(process.env).filter(([name]) => !/^npm_|^INIT_CWD/i.test(name));
  return execFileSync(program, args, { cwd, env: Object.fromEntries(own), encoding: "utf8" });
}

/** Returns a project that depends on `rutile` from `source` and on nothing else. */
function projectWith(source: string, ...flags: string[]): string {
  const project = tmpDir("project");
  writeFileSync(join(project, "package.json"), `{ "name": "stranger", "type": "module" }`);
  run(project, "npm", "install", "--no-audit", "--no-fund", "--prefer-offline", ...flags, source);
  return project;
}

const USE = `
import { connect } from "rutile/client";
const client = await connect({ pdEndpoints: [process.argv[2]] });
await client.put("k", "value");
console.log(new TextDecoder().decode(await client.get("k")));
await client.close();
const { sharedObjects } = process.report.getReport();
console.log(sharedObjects.filter((path) => path.endsWith(".node")).length);
`;

/** Starts what the project has installed, writes and reads a pair with it, and stops it. */
async function assertServes(project: string, binding: string): Promise<void> {
  const config = join(project, "rutile.toml");
  writeFileSync(config, `engine.binding = "${binding}"\n`);
  const main = join(project, "node_modules/.bin/rutile");
  const args = ["start", ...ANY_PORTS, "--config", config, "--data-dir", join(project, "served")];
  const server = new Rutile(args, { main });
  try {
    const { pd } = await server.ready();
    await server.printed("try it    npx rutile ctl");
    for (const file of ["", "main.js", "page.css"]) {
      const answer = await fetch(`http://${pd}/dashboard/${file}`);
      assert.is(answer.status, 200, `the page's ${file || "index.html"}`);
    }
    writeFileSync(join(project, "use.js"), USE);
    const output = run(project, process.execPath, "use.js", pd as string);
    assert.is(output, "value\n0\n", "the client needs no native code");
    assert.equal(await server.stop(), { code: 0, signal: null });
  } finally {
    // One that a failure leaves running would hold this file until its time is over.
    await server.kill();
  }
}

const EMBEDDED = `
import { open } from "rutile";
const db = await open("./embedded", { config: { "engine.binding": process.argv[2] } });
await db.json.put(["user", 10], "Ada");
console.log(JSON.stringify(await db.json.scan().toArray()));
await db.close();
`;

function assertEmbeds(project: string, binding: string): void {
  writeFileSync(join(project, "embedded.js"), EMBEDDED);
  const output = run(project, process.execPath, "embedded.js", binding);
  assert.is(output, '[{"key":["user",10],"value":"Ada"}]\n');
}

/** Prints whether a thread has loaded the SDK, after a backup to each target. */
const BACKUPS = `
import { readFileSync } from "node:fs";
import { open } from "rutile";
const [log, ...targets] = process.argv.slice(2);
const db = await open("backed-up", { config: { "backup.continuous": "continuous" } });
await db.put("k", "v");
for (const target of targets) {
  await db.backup(target);
  console.log(readFileSync(log, "utf8").includes("lazy/s3.js"));
}
await db.close();
`;

/** Asserts that S3 needs no further package, and that only a program which uses it loads the SDK. */
function assertLoadsS3OnDemand(project: string): Promise<void> {
  assert.not.ok(readdirSync(join(project, "node_modules")).includes("@aws-sdk"));
  const [sdk, log] = [join(project, "node_modules/rutile/build/app/lazy/s3.js"), join(project, "loaded")];
  writeFileSync(log, "");
  appendFileSync(sdk, `\nrequire("node:fs").appendFileSync(${JSON.stringify(log)}, __filename);`);
  writeFileSync(join(project, "backups.js"), BACKUPS);
  return withBucket(async (_bucket, { url }) => {
    const args = ["backups.js", log, "folder", url];
    const { stderr, stdout } = await promisify(execFile)(process.execPath, args, { cwd: project });
    assert.equal([stdout, stderr], ["false\ntrue\n", ""]);
  });
}

/** Bundles the README's program with the manual's command, and runs the bundle. */
function assertBundles(project: string): void {
  const folder = join(project, "bundled");
  mkdirSync(folder);
  writeFileSync(join(folder, "app.mjs"), blocksOf("README.md", "js")[0]?.text ?? "");
  const command = blocksOf("docs/guide/testing.md", "sh").find(({ text }) => text.startsWith("npx esbuild "));
  assert.ok(command, "the manual shows how to bundle");
  run(folder, join(ROOT, "node_modules/.bin/esbuild"), ...command.text.trim().split(" ").slice(2));
  assert.is(run(folder, process.execPath, "bundle.mjs"), "9 Grace\n10 Ada\n");
}

/** Asserts that an installed package has every page, and every file to which one links. */
function assertHasManual(installed: string): void {
  for (const page of PAGES) {
    const path = join(installed, page);
    const prose = readFileSync(path, "utf8").replace(/^```[\s\S]*?^```/gm, "");
    for (const [, link = ""] of prose.matchAll(/\]\(([^):#]+)[)#]/g)) {
      assert.ok(existsSync(join(dirname(path), link)), `${page} links to ${link}`);
    }
  }
}

const ADAPTED = `
import Keyv from "keyv";
import { KeyvRutile } from "rutile/keyv";
import { RutileLevel } from "rutile/level";
const level = new RutileLevel(":memory:");
await level.put("k", "level");
const keyv = new Keyv({ store: new KeyvRutile(":memory:") });
await keyv.set("k", "keyv");
console.log(await level.get("k"), await keyv.get("k"));
await Promise.all([level.close(), keyv.disconnect()]);
`;

/** Installs the optional peers, which nothing before has needed. */
function assertAdapters(project: string): void {
  const flags = ["--no-audit", "--no-fund", "--prefer-offline"];
  run(project, "npm", "install", ...flags, "abstract-level@3", "keyv@5");
  writeFileSync(join(project, "adapted.js"), ADAPTED);
  assert.is(run(project, process.execPath, "adapted.js"), "level keyv\n");
  assertTypes(project, ADAPTED);
}

const TYPED = `
import { type Client, type KeyPart, open } from "rutile";
import { pino } from "pino";
import { connect, type Transaction } from "rutile/client";
import { Cluster } from "rutile/testing";

const raw = await connect({ pdEndpoints: ["127.0.0.1:2379"] });
export const value: Uint8Array | undefined = await raw.get("k");
const client = await connect({ pdEndpoints: ["127.0.0.1:2379"] });
export const count: number = await client.transaction(async (txn: Transaction) => {
  await txn.put("a", "b");
  return 1;
});
export const cluster = new Cluster({ stores: 1 });
await using all = await connect("rutile://127.0.0.1:2379", { log: console });
await connect({ pdEndpoints: ["127.0.0.1:2379"], log: pino() });
export const text: string | undefined = await all.text.get("k");
export const name: string | undefined = (await all.json.get<{ name: string }>("k"))?.name;
export const sum: number = await all.json.transaction(async (txn) => {
  await txn.put("a", { b: 1 });
  return (await txn.text.get("a"))?.length ?? 0;
});
const db: Client = await open("./data", { config: { "gc.life-time": "1h" } });
export const users: { key: KeyPart[]; value: { name: string } }[] = await db.json
  .scan<{ name: string }>({ prefix: ["user", 1], reverse: true })
  .toArray();
export const keys: string[] = (await db.json.scan({ prefix: "a" }).toArray()).map(({ key }) => key);
// @ts-expect-error: null is no part of a key.
await db.get(["user", null]);
// @ts-expect-error: a value is bytes unless a view says otherwise.
export const wrong: string | undefined = await all.get("k");
// @ts-expect-error: an option that there is not, so types are no "any".
await raw.get("k", { nonsense: 1 });
`;

function assertTypes(project: string, program = TYPED): void {
  writeFileSync(join(project, "typed.ts"), program);
  for (const [module, resolution] of [
    ["nodenext", "nodenext"],
    ["esnext", "bundler"],
  ] as const) {
    const flags = ["--noEmit", "--strict", "--target", "es2023", "--skipLibCheck", "false"];
    const modules = ["--module", module, "--moduleResolution", resolution];
    const tsc = join(ROOT, "node_modules/.bin/tsc");
    const { stdout } = spawnSync(tsc, [...flags, ...modules, "typed.ts"], { cwd: project });
    assert.is(stdout.toString(), "", resolution);
  }
}

let packed: string | undefined;

/** Returns the path of the package's tarball, which is made once. */
function packedTarball(): string {
  if (packed !== undefined) return packed;
  const folder = tmpDir("tarball");
  run(ROOT, "npm", "pack", "--silent", "--pack-destination", folder);
  packed = join(folder, readdirSync(folder)[0] as string);
  return packed;
}

let built: Image | undefined;

function builtImage(): Image {
  built ??= new Image(packedTarball());
  return built;
}

/** Stops the containers that `work` has started, and asserts that all end well. */
async function withContainers(work: (running: Container[]) => Promise<void>): Promise<void> {
  const running: Container[] = [];
  let codes: unknown[];
  try {
    await work(running);
  } finally {
    codes = await Promise.all(running.map((container) => container.stop()));
  }
  assert.equal(new Set(codes), new Set([0]));
}

/** Puts addresses in place of the names that Docker would resolve. */
function onLoopback(machines: Machines, words: readonly string[]): string[] {
  return words.map((word) => machines.local(word.replaceAll("host-", "10.0.0.")));
}

/** Returns the services of compose.yaml, which must have the manual's three lines. */
function composeHosts(machines: Machines, secret: string): [string, Service][] {
  const services = [...composeServices("compose.yaml", secret)];
  assert.is(services.length, 3);
  return services.map(([name, service], at) => {
    const line = sameLine(at + 1).replace(" data ", " /var/lib/rutile ");
    assert.is(name, `host-${at + 1}`);
    assert.is(`rutile ${service.command.join(" ")}`, line.replaceAll("10.0.0.", "host-"));
    const command = onLoopback(machines, service.command);
    return [name, { ...service, command, check: onLoopback(machines, service.check) }];
  });
}

/** Writes a pair with the image's own `rutile ctl`, as `docker exec` would. */
function assertTakesPair({ exec, ready }: Container): void {
  assert.is(exec(["rutile", "ctl", "--pd-endpoints", ready.pd as string, "put", "k", "v"]), "");
}

if (registry && isFrom("tarball")) {
  test("a tarball holds what runs, and installs, serves and type-checks elsewhere", async () => {
    const tarball = packedTarball();
    const bytes = statSync(tarball).size;
    console.log(`the tarball has ${bytes} bytes`);
    assert.ok(bytes < TARBALL_BYTES_MAX, `${bytes} bytes`);
    const project = projectWith(tarball);
    const inside = readdirSync(join(project, "node_modules/rutile")).sort();
    assert.equal(inside, ["LICENSE", "README.md", "build", "docs", "package.json"]);
    assertHasManual(join(project, "node_modules/rutile"));
    assert.equal(readdirSync(join(project, "node_modules/rutile/build")), ["app"]);
    assert.not.ok(readdirSync(join(project, "node_modules")).includes("rocksdb"));
    await assertServes(project, "rocksdb");
    assertTypes(project);
    assertEmbeds(project, "rocksdb");
    await assertLoadsS3OnDemand(project);
    assertBundles(project);
    await takeTour(project);
    assertAdapters(project);
  });
}

if (registry && isFrom("image")) {
  test("the Dockerfile's commands work for a user without rights, alone and as in compose.roles.yaml", async () => {
    const image = builtImage();
    const machines = new Machines();
    const secret = await machines.shareSecret();
    await withContainers(async (running) => {
      running.push(await image.run("alone", { environment: { RUTILE_SECRET: secret } }));
      assertTakesPair(running[0] as Container);
      const services = composeServices("compose.roles.yaml", secret);
      assert.equal([...services.keys()], ["pd", "store-1", "store-2", "store-3"]);
      for (const [name, service] of services) {
        const { RUTILE_ADVERTISE_CLIENT_URLS: url, RUTILE_SERVER_ADVERTISE_ADDR: address } = service.environment;
        assert.is(url ?? address, name === "pd" ? "pd:2379" : `${name}:20160`);
        const container = await image.run(name, service, running[1]?.ready.pd ?? "");
        running.push(container);
        const { pd, status } = container.ready;
        const inner = name === "pd" ? "127.0.0.1:2379" : "127.0.0.1:20180";
        const check = service.check.map((word) => word.replace(inner, String(pd ?? status)));
        assert.not.equal(check, service.check, "the check asks the member's own port");
        await eventually(`${name} is healthy`, () => container.exec(check) === "");
      }
      assertTakesPair(running[1] as Container);
    });
    for (const [name, service] of composeHosts(machines, secret)) {
      const outcome = await image.run(name, service).then(({ stop }) => stop(), String);
      assert.match(String(outcome), "holds the data of one store", "no empty cluster starts");
    }
  });
}

if (registry && isFrom("image") && etcdPresent()) {
  test("the Dockerfile's image runs compose.yaml as three hosts, of which any may fail", async () => {
    const image = builtImage();
    const machines = new Machines();
    const secret = await machines.shareSecret();
    await withContainers(async (running) => {
      const starts = composeHosts(machines, secret).map(async ([name, service]) => {
        const container = await image.run(name, { ...service, volume: `empty-${service.volume}` });
        running.push(container);
        assert.match(service.check.join(), `//${container.ready.status}/`, "its own port");
        await eventually(`${name} is healthy`, () => container.exec(service.check) === "");
      });
      await Promise.all(starts);
      const shown = [...textOf("docs/operate/deploy.md").matchAll(/^docker compose exec \S+ (.*)/gm)];
      assert.match(shown.at(-1)?.[1] ?? "", / status$/);
      for (const [, line = ""] of shown) {
        const words = onLoopback(machines, line.split(" "));
        await eventually(line, () => running[0]?.exec(words) === "");
      }
      assert.is((await machines.run("rutile ctl --pd 10.0.0.1 --timeout 1 stores")).code, 1, "it needs the secret");
    });
  });
}

if (registry && isFrom("git") && requires("git", () => hasProgram("git"))) {
  test("a dependency on the repository builds itself; without optional packages it serves", async () => {
    const repository = join(tmpDir("repository"), "rutile");
    mkdirSync(repository);
    const files = run(ROOT, "git", "ls-files", "-z", "-co", "--exclude-standard").split("\0");
    for (const file of files.filter((name) => name !== "")) {
      cpSync(join(ROOT, file), join(repository, file));
    }
    run(repository, "git", "init", "--quiet");
    run(repository, "git", "add", "--all");
    const author = ["-c", "user.name=test", "-c", "user.email=test@localhost"];
    run(repository, "git", ...author, "commit", "--quiet", "--message", "all");
    await assertServes(projectWith(`git+file://${repository}`, "--omit=optional"), "auto");
  });
}

test.run();
