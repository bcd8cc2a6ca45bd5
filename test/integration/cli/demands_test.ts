/**
 * A configuration that asks for what Rutile lacks makes no new member, and stops no existing one.
 *
 * @alone
 * @full
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.js";
import { ANY_PORTS, ANY_STORE_PORTS, Rutile } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";

const ENCRYPTED = { RUTILE_SECURITY_ENCRYPTION_DATA_ENCRYPTION_METHOD: "aes256-ctr" };
const START = ["start", ...ANY_PORTS];
const PD = ["pd", "--client-urls", "http://127.0.0.1:0"];
const UP = ["up", "--base-port", "0", "--stores", "1"];
const store = (pd: unknown): string[] => ["store", ...ANY_STORE_PORTS, "--pd-endpoints", `${pd}`];

const started: Rutile[] = [];
test.after.each(async () => void (await Promise.all(started.splice(0).map((it) => it.kill()))));

function run(args: readonly string[], dir: string, env: Record<string, string>): Rutile {
  const member = new Rutile([...args, "--data-dir", dir], { env });
  started.push(member);
  return member;
}

async function refusalOf(member: Rutile): Promise<string> {
  assert.is(await member.ready().catch(() => "refused"), "refused");
  assert.is((await member.exited).code, 1);
  return member.stderrLines.at(-1) ?? "";
}

test("each command refuses a new directory with advice, and leaves it new", async () => {
  const dir = tmpDir("demands");
  // In memory there is no file to encrypt, but there is a cluster to join.
  const { pd } = await run([...PD, "--memory"], dir, ENCRYPTED).ready();
  const joining = run([...PD, "--memory"], dir, { RUTILE_JOIN: `http://${pd}` });
  assert.match(await refusalOf(joining), /in memory cannot be a member.*--data-dir/);
  for (const args of [START, PD, store(pd), [...UP, "--tls"]]) {
    assert.match(await refusalOf(run(args, dir, ENCRYPTED)), /"aes256-ctr".*encrypted volume/);
    assert.equal(readdirSync(dir), []);
  }
  await run([...START, "--config-check"], dir, ENCRYPTED).printed("a new directory is refused");
});

test("each command opens an existing directory, and logs an error", async () => {
  const dir = tmpDir("demands");
  const first = run(START, dir, {});
  await first.ready().finally(() => first.stop());
  const serving = async (args: readonly string[], name = ""): Promise<Rutile> => {
    const member = run(args, join(dir, name), ENCRYPTED);
    await member.ready();
    await eventually("the error", () => /error.*in plain text/i.test(member.stderr));
    return member;
  };
  for (const args of [START, UP]) await (await serving(args)).stop();
  await serving(store((await (await serving(PD, "pd")).ready()).pd), "store");
});

test.run();
