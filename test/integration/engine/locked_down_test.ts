/**
 * open() in a container that can write neither to the package nor to a home folder, and perhaps to nothing else.
 * @full
 */
import { spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, readdirSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { bindingPresent } from "../../support/engine/harness.js";
import { requires } from "../../support/requires.js";
import { tmpDir } from "../../support/tmp.js";

const ROOT = fileURLToPath(new URL("../../../../..", import.meta.url));
const NATIVE = join(ROOT, "build/native");
const KOFFI = realpathSync(join(ROOT, "node_modules/koffi"));
const OPEN = new URL("../../../../app/src/open/index.js", import.meta.url);

/** Each is a command for a mount namespace, in which $0 is the temporary folder. */
const readOnly = (path: string): string => `mount --bind "${path}" "${path}" && mount -o remount,bind,ro "${path}"`;
const emptied = (path: string): string => `mount -t tmpfs -o ro tmpfs "${path}"`;
const NO_EXEC = 'mount --bind "$0" "$0" && mount -o remount,bind,noexec "$0"';
const NOTHING_WRITABLE = [readOnly("$0"), emptied("/dev/shm")];

/** Each round runs in a thread that ends, so a second round has to load the library again. */
const PROGRAM = `const { Worker } = require("node:worker_threads");
const [dir, binding, rounds] = process.argv.slice(1);
const code = \`import("${OPEN}").then(async ({ open }) => {
  const [dir, binding] = require("node:worker_threads").workerData;
  const db = await open(dir, { config: { "engine.binding": binding, "storage.reserve-space": "0B" } });
  await db.put("k", "v");
  console.log(Buffer.from(await db.get("k")).toString());
  await db.close();
}).catch((error) => console.log(error.code, error.message));\`;
const run = (left) => left > 0 &&
  new Worker(code, { eval: true, workerData: [dir, binding] }).on("exit", () => run(left - 1));
run(Number(rounds));`;

interface Container {
  readonly temporary: string;
  readonly mounts?: readonly string[];
  readonly binding?: string;
  readonly rounds?: number;
  readonly cache?: string;
}

/** Returns what the program prints. A warning, such as that of an uncorrected library, fails the test. */
function run({ binding = "rocksdb", cache = "", mounts = [], rounds = 1, temporary }: Container): string {
  mkdirSync(NATIVE, { recursive: true });
  const script = [emptied(NATIVE), ...mounts, 'exec "$@"'].join(" && ");
  const node = [process.execPath, "-e", PROGRAM, join(tmpDir("locked-down"), "db"), binding, `${rounds}`];
  const env = { ...process.env, HOME: NATIVE, XDG_CACHE_HOME: cache, TMPDIR: temporary };
  const done = spawnSync("unshare", ["-Urm", "sh", "-c", script, temporary, ...node], { env, encoding: "utf8" });
  assert.equal([done.status, done.stderr], [0, ""]);
  return done.stdout;
}

const filesIn = (folder: string): string[] => readdirSync(folder, { recursive: true, encoding: "utf8" });
const canMount = requires("unshare", () => spawnSync("unshare", ["-Urm", "true"]).status === 0);
const mounting = canMount ? test : test.skip;

mounting("the library leaves nothing in the temporary folder", () => {
  const temporary = tmpDir("temporary");
  assert.is(run({ temporary }), "v\n");
  assert.equal(filesIn(temporary), []);
});

mounting("it loads, and loads again, if the cache and the temporary folder let no code run", () => {
  const temporary = tmpDir("temporary");
  assert.is(run({ temporary, cache: temporary, mounts: [NO_EXEC], rounds: 2 }), "v\nv\n");
  // V8's caches need no right to execute.
  assert.equal(
    filesIn(temporary).filter((name) => !name.startsWith("rutile/code-")),
    ["rutile"],
  );
});

for (const binding of ["rocksdb", "librocksdb"] as const) {
  const each = bindingPresent(binding) ? mounting : test.skip;
  each(`${binding} needs nothing writable but the data directory`, () => {
    assert.is(run({ temporary: tmpDir("temporary"), mounts: NOTHING_WRITABLE, binding }), "v\n");
  });
}

mounting("without koffi, one copy in a private folder serves all runs", () => {
  const container = { temporary: tmpDir("temporary"), mounts: [emptied(KOFFI)] };
  assert.equal([run(container), run(container)], ["v\n", "v\n"]);
  assert.match(filesIn(container.temporary).join(), /^rutile-native-0,rutile-native-0\/rocksdb-[^,]*\.node$/);
  chmodSync(join(container.temporary, "rutile-native-0"), 0o777);
  assert.match(run(container), /^RUTILE:Engine:Unavailable .*is not a folder that only this user can write to/);
});

mounting("without koffi and without a folder that lets code run, the error says what to do", () => {
  const printed = run({ temporary: tmpDir("temporary"), mounts: [emptied(KOFFI), NO_EXEC] });
  assert.match(printed, /^RUTILE:Engine:Unavailable .*EROFS.*package koffi.*executing code from .*set TMPDIR to/);
});

test.run();
