/**
 * Roles for S3 in the built package: in the threads of both kinds of backup, and from CommonJS.
 * @alone
 * @full
 */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { withAccount } from "../../../support/backup/s3_account.js";
import { runRutile } from "../../../support/process/rutile.js";

const ROOT = fileURLToPath(new URL("../../../../../..", import.meta.url));

/** Returns what a program prints that has `db`, a store in memory with one pair. */
async function printedBy(entry: string, config: object, code: string): Promise<string> {
  const program = `import(${JSON.stringify(join(ROOT, entry))}).then(async (module) => {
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
    assert.is(await printedBy(entry, { "backup.continuous": url }, backupTo(once)), "1\n");
    for (const target of [url, once]) {
      const { code, stderr } = await runRutile(["ctl", "backup", "verify", target]);
      assert.is(code, 0, stderr);
    }
    assert.not.ok(signers.includes(""));
  }));

test.run();
