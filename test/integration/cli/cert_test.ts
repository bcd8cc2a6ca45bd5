/** `rutile cert`: what it writes, renews and refuses. */
import { X509Certificate } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { readPemTexts } from "../../../src/rpc/tls/index.js";
import { Rutile } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";

const NAMES = { ca: "ca", cert: "cert", key: "key" };

async function cert(...args: string[]): Promise<{ code: number | null; out: string; error: string }> {
  const command = new Rutile(["cert", ...args], { isServer: false });
  const { code } = await command.exited;
  return { code, out: command.stdout, error: command.stderr };
}

test("a set for a small cluster, renewed with the same authority and keys", async () => {
  const dir = join(tmpDir("cert"), "new", "certs");
  const read = (name: string): string => readFileSync(join(dir, name), "utf8");
  const first = await cert("--dir", dir, "--hosts", "pd.example.com,10.0.0.1,::1", "--client", "app");
  assert.is(first.code, 0, first.error);
  const own = new X509Certificate(read("server.pem"));
  assert.is(own.checkHost("pd.example.com"), "pd.example.com");
  assert.is(own.checkIP("10.0.0.1"), "10.0.0.1");
  assert.is(new X509Certificate(read("app.pem")).subject, "CN=app");
  const files = readdirSync(dir);
  assert.is(files.length, 6);
  for (const file of files) assert.is(statSync(join(dir, file)).mode & 0o777, 0o600, file);
  assert.match(first.out, new RegExp(`^\\[security\\]\nca-path = "${dir}/ca\\.pem"`));
  const before = files.map(read);
  assert.is((await cert("--dir", dir, "--hosts", "tikv-2", "--client", "app")).code, 0);
  const changed = files.filter((file, index) => read(file) !== before[index]);
  assert.equal(changed.sort(), ["app.pem", "server.pem"]);
  const paths = { ca: join(dir, "ca.pem"), cert: join(dir, "server.pem") };
  assert.ok(readPemTexts({ ...paths, key: join(dir, "server-key.pem") }, NAMES).cert);
  const bad = await cert("--dir", dir, "--client", "../x");
  assert.is(bad.code, 2);
  assert.match(bad.error, /^rutile: .*letters, digits/);
  assert.is((await cert("--hosts", "10.0.0.1:20160")).code, 2);
});

test.run();
