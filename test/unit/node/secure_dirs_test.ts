/** What a directory remembers of its protection. The names of the marks are stored, so they are spelt out here. */
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { defaultsOf, loadConfig, printConfig, TIKV_FIELDS } from "../../../src/base/config/index.js";
import { NULL_LOGGER } from "../../../src/base/index.js";
import { refuseLostSecurity, rememberSecurity } from "../../../src/node/process/secure_dirs.js";
import { tmpDir } from "../../support/tmp.js";

const SECRET = { RUTILE_SECRET_FILE: "secret" };

function start(dir: string, variables: Record<string, string>, file?: string): string[] {
  const loaded = loadConfig("store", file, [], variables);
  assert.ok(loaded.ok);
  refuseLostSecurity(loaded.config, ["", dir]);
  rememberSecurity(loaded.config, ["", dir], NULL_LOGGER);
  return readdirSync(dir).sort();
}

for (const [variable, list, mark] of [
  ["RUTILE_SECURITY_ACCESS_RULES", '[{ name = "app", prefix = "", allow = "read" }]', "RUTILE_ACCESS_RULES"],
  ["RUTILE_SECURITY_CERT_ALLOWED_CN", '["server"]', "RUTILE_ALLOWED_CN"],
] as const) {
  test(`a stored ${mark} refuses a start without ${variable}`, () => {
    const dir = tmpDir("stored");
    writeFileSync(join(dir, mark), "");
    assert.throws(() => start(dir, SECRET), new RegExp(variable));
  });

  test(`${variable} ends only with an empty list or --insecure`, () => {
    const [dir, printed] = [tmpDir("marks"), join(tmpDir("config"), "defaults.toml")];
    writeFileSync(printed, printConfig(TIKV_FIELDS, defaultsOf(TIKV_FIELDS)));
    const restricted = { ...SECRET, [variable]: list };
    assert.equal(start(dir, restricted), [mark, "RUTILE_SECURE"]);
    for (const file of [undefined, printed]) assert.throws(() => start(dir, SECRET, file), new RegExp(variable));
    assert.equal(start(dir, { ...SECRET, [variable]: "[]" }), ["RUTILE_SECURE"]);
    assert.equal(start(dir, SECRET), ["RUTILE_SECURE"]);
    start(dir, restricted);
    assert.equal(start(dir, { RUTILE_INSECURE: "1" }), []);
  });
}

test.run();
