/** Runs the programs of the manual as a user's programs. They must print what they promise after `// → `. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import * as assert from "uvu/assert";
import { ROOT } from "../../tidy/sources.js";
import { Subprocess } from "../process/subprocess.js";
import { startTxnCluster } from "../txn/cluster.js";
import { blocksOf, fileNameOf, promised } from "./pages.js";

const BEGINS = /^import \{[^}]*\b(open|connect|Cluster)\b/m;
const ENDPOINT = "127.0.0.1:2379";

export interface Program {
  readonly name: string;
  text: string;
}

/** The js blocks of a page are one program each time that one imports a client or a Cluster. */
export function programsOf(page: string, commit?: string): Program[] {
  const programs: Program[] = [];
  for (const { line, text } of blocksOf(page, "js", commit).filter((block) => !fileNameOf(block))) {
    const last = programs.at(-1);
    if (BEGINS.test(text) || last === undefined) programs.push({ name: `${page}:${line}`, text });
    else last.text += text;
  }
  return programs;
}

/** Calls `use` with a folder of `files` inside of the package, where "rutile/client" is what users import. */
export async function withFiles<T>(files: Record<string, string>, use: (folder: string) => T): Promise<Awaited<T>> {
  const folder = mkdtempSync(join(ROOT, "build/example-"));
  try {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, name)), { recursive: true });
      writeFileSync(join(folder, name), text);
    }
    return await use(folder);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Runs a module beside the files that it imports, and returns what it prints. Throws unless it ends well. */
export function outputOf(text: string, files: Record<string, string> = {}, env = process.env): Promise<string> {
  return withFiles({ ...files, "example.mjs": text }, (cwd) =>
    new Subprocess([process.execPath, join(cwd, "example.mjs")], {
      cwd,
      env,
      stdio: ["ignore", "pipe", "pipe"],
    }).output(),
  );
}

export async function assertPrints(...[text, ...rest]: Parameters<typeof outputOf>): Promise<void> {
  assert.equal((await outputOf(text, ...rest)).split("\n"), promised(text));
}

/** One cluster for all programs, with raw pairs that can expire, and transactions. It starts when one needs it. */
export class SharedCluster {
  #started: ReturnType<typeof startTxnCluster> | undefined;

  /** Returns the program with this cluster in place of the default address of PD, unless it has a store of its own. */
  async pointAt(text: string): Promise<string> {
    if (/"rutile\/testing"|open\("(\.\/|:memory:)/.test(text)) return text;
    assert.ok(text.includes(ENDPOINT), "the default address of PD");
    this.#started ??= startTxnCluster({ config: { "storage.api-version": 2, "storage.enable-ttl": true } });
    const { cluster } = await this.#started;
    // A busy machine may need more than the default 3 s.
    return text.replaceAll(ENDPOINT, `${cluster.pdEndpoints[0]}?connectTimeoutMs=60000`);
  }

  async stop(): Promise<void> {
    await (await this.#started)?.stop();
  }
}
