/**
 * Roles for S3 in the built package: in the threads of both kinds of backup, from CommonJS, and without AWS's provider.
 * @alone
 * @full
 */
import { execFile } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { build } from "esbuild";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { withAccount } from "../../../support/backup/s3_account.js";
import { runRutile } from "../../../support/process/rutile.js";
import { tmpDir } from "../../../support/tmp.js";

const ROOT = fileURLToPath(new URL("../../../../../..", import.meta.url));

/** Returns a copy of the package with all dependencies but those of AWS. */
function packageWithoutPeer(): string {
  const root = tmpDir("package");
  const isCode = (path: string): boolean => !path.endsWith("/app/native");
  cpSync(join(ROOT, "package.json"), join(root, "package.json"));
  cpSync(join(ROOT, "build/app"), join(root, "build/app"), { recursive: true, filter: isCode });
  mkdirSync(join(root, "node_modules"));
  for (const name of readdirSync(join(ROOT, "node_modules")).filter((it) => it !== "@aws-sdk"))
    symlinkSync(join(ROOT, "node_modules", name), join(root, "node_modules", name));
  return root;
}

/** Returns what a program prints that has `db`, a store in memory with one pair. */
async function printedBy(root: string, entry: string, config: object, code: string): Promise<string> {
  const program = `import(${JSON.stringify(join(root, entry))}).then(async (module) => {
    const db = await (module.default ?? module).open(":memory:", { config: ${JSON.stringify(config)} });
    await db.put("k", "v");
    ${code}
    await db.close();
  })`;
  return (await promisify(execFile)(process.execPath, ["-e", program])).stdout;
}

const backupTo = (url: string): string =>
  `console.log(await db.backup("${url}").then((it) => it.pairs, (error) => error.message));`;

test("a role signs for db.backup(), for a continuous backup and for ctl", () =>
  withAccount(async ({ issuer, signers, url }) => {
    process.env.AWS_CONTAINER_CREDENTIALS_FULL_URI = `${issuer}/container`;
    const once = url.replace("/shop", "/once");
    const entry = "build/app/commonjs/src/open/index.js";
    assert.is(await printedBy(ROOT, entry, { "backup.continuous": url }, backupTo(once)), "1\n");
    for (const target of [url, once]) {
      const { code, stderr } = await runRutile(["ctl", "backup", "verify", target]);
      assert.is(code, 0, stderr);
    }
    assert.not.ok(signers.includes(""));
  }));

test("without the provider, a program bundles, a refusal names the package, and an open bucket serves", () =>
  withAccount(async ({ asked, issuer, url, valid }) => {
    const root = packageWithoutPeer();
    const stdin = { contents: 'require("rutile").open(":memory:")', resolveDir: root };
    const { warnings } = await build({ stdin, bundle: true, platform: "node", write: false });
    assert.not.match(JSON.stringify(warnings), "aws");
    const backUp = () => printedBy(root, "build/app/src/open/index.js", {}, backupTo(url));
    const install = "npm install @aws-sdk/credential-provider-node";
    assert.match(await backUp(), `or for roles and profiles run: ${install}`);
    process.env.AWS_CONTAINER_CREDENTIALS_FULL_URI = `${issuer}/container`;
    assert.match(await backUp(), `FULL_URI is set, which needs an additional package: ${install}`);
    valid.add("");
    assert.equal([await backUp(), asked], ["1\n", []]);
  }));

test.run();
