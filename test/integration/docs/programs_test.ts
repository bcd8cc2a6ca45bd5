/**
 * The programs of the manual run as a user's programs, and print what they promise after `// → `.
 * The js blocks of a page are one program each time that one imports a client or a Cluster.
 * @full
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { blocksOf, fileNameOf, PAGES, promised, TOUR } from "../../support/docs/pages.js";
import { Subprocess } from "../../support/process/subprocess.js";
import { startTxnCluster } from "../../support/txn/cluster.js";
import { ROOT } from "../../tidy/sources.js";

const test = suite("programs of the manual");

const BEGINS = /^import \{[^}]*\b(open|connect|Cluster)\b/m;
const ENDPOINT = "127.0.0.1:2379";

interface Program {
  readonly name: string;
  text: string;
}

function programsOf(page: string): Program[] {
  const programs: Program[] = [];
  for (const { line, text } of blocksOf(page, "js").filter((block) => !fileNameOf(block))) {
    const last = programs.at(-1);
    if (BEGINS.test(text) || last === undefined) programs.push({ name: `${page}:${line}`, text });
    else last.text += text;
  }
  return programs;
}

/** One cluster for all programs, with raw pairs that can expire, and transactions. */
let started: ReturnType<typeof startTxnCluster> | undefined;

function sharedCluster(): ReturnType<typeof startTxnCluster> {
  started ??= startTxnCluster({
    config: { "storage.api-version": 2, "storage.enable-ttl": true },
  });
  return started;
}

test.after(async () => {
  await (await started)?.stop();
});

/** Runs a program inside of the package, where "rutile/client" is what users import. */
async function assertPrints(text: string): Promise<void> {
  const folder = mkdtempSync(join(ROOT, "build/example-"));
  try {
    writeFileSync(join(folder, "example.mjs"), text);
    const example = new Subprocess([process.execPath, join(folder, "example.mjs")], {
      cwd: folder,
      stdio: ["ignore", "pipe", "pipe"],
    });
    assert.equal((await example.output()).split("\n"), promised(text));
  } finally {
    rmSync(folder, { recursive: true });
  }
}

// Those of the tour build on each other: integration/package goes it.
const programs = PAGES.filter((page) => page !== TOUR).flatMap(programsOf);

test("there are programs, and each promises something", () => {
  assert.ok(programs.length >= 7, `${programs.length} programs`);
  for (const { name, text } of programs) assert.ok(promised(text).length > 0, name);
});

for (const { name, text } of programs) {
  test(name, async () => {
    if (/"rutile\/testing"|open\("(\.\/|:memory:)/.test(text)) return assertPrints(text);
    assert.ok(text.includes(ENDPOINT), "the default address of PD");
    const { cluster } = await sharedCluster();
    // A busy machine may need more than the default 3 s.
    const address = `${cluster.pdEndpoints[0]}?connectTimeoutMs=60000`;
    await assertPrints(text.replaceAll(ENDPOINT, address));
  });
}

test.run();
