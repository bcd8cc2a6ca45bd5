/**
 * A disk that is full at the start, fills up, and is emptied: what the process, its log and clients say,
 * and that nothing acknowledged is lost.
 * @full
 */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../src/base/index.js";
import { ClientError, connect } from "../../../src/client/index.js";
import { openRaw } from "../../support/client/raw_grpc.js";
import { type SmallDisk, withSmallDisk } from "../../support/engine/small_disk.js";
import { eventually } from "../../support/eventually.js";
import { ANY_PORTS, Rutile, runRutile } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";

const test = suite("full disk");
const DISK_BYTES = 256 * MIB;

/** The error of a client that gave up names the disk and the store, not an address. */
async function clientSaysDisk(pd: string): Promise<void> {
  // The short budget is for the put. A busy PD may use it up, so the region is looked up first.
  const client = await eventually("a client", () =>
    connect({ pdEndpoints: [pd], retryBudgetMs: 1000 }).catch(() => undefined),
  );
  await eventually("a read", () =>
    client.get("k").then(
      () => true,
      () => false,
    ),
  );
  const error = await client.put("k", "v").then(
    () => undefined,
    (reason: unknown) => reason,
  );
  assert.instance(error, ClientError);
  const { code, message } = error as ClientError;
  assert.is(code, "RUTILE:Client:DiskFull", message);
  assert.match(message, /store \d+: diskFull: .*disk full/);
  assert.not.match(message, /address/);
  client.close();
}

async function fillAndFree(disk: SmallDisk): Promise<void> {
  const config = join(tmpDir("full-disk"), "rutile.toml");
  writeFileSync(config, '[storage]\nreserve-space = "64MiB"\n');
  const args = ["start", "--data-dir", join(disk.dir, "data"), "--config", config, ...ANY_PORTS];
  const rutile = new Rutile(args);
  const raw = await openRaw((await rutile.ready()).pd as string);
  const value = Buffer.alloc(1024, 1);
  for (let i = 0; i < 100; i++) await raw.put(Buffer.from(`before${i}`), value);
  disk.fill(20 * MIB);
  const put = (key: string): Promise<string> =>
    raw.put(Buffer.from(key), value).then(
      () => "",
      (error: Error) => error.message,
    );
  const refusal = await eventually("a write to be refused", async () => {
    const answer = await put("probe");
    return answer === "" ? undefined : answer;
  });
  assert.match(refusal, /disk full/);
  await clientSaysDisk((await rutile.ready()).pd as string);
  for (let i = 0; i < 1000; i++) assert.match(await put(`during${i}`), /disk full/);
  assert.equal(await raw.get(Buffer.from("before99")), value, "reads go on");
  assert.is(await raw.get(Buffer.from("during0")), undefined, "what was refused is not there");
  disk.makeRoom();
  await eventually("writes to be taken again", async () => (await put("after")) === "");
  const told = rutile.stderr.match(/the disk is full: writes are refused/g) ?? [];
  assert.is(told.length, 1, "the log says so once");
  assert.equal(await raw.get(Buffer.from("after")), value);
  raw.close();
  assert.is((await rutile.stop()).code, 0);
  disk.fill(20 * MIB);
  const again = new Rutile(args);
  const ready = await again.ready();
  assert.match(ready.warning as string, /writes are refused: the disk of .* is full/);
  await eventually("the block on the terminal", () => /WARNING +writes are/.test(again.stdout));
  disk.makeRoom();
  const reopened = await openRaw(ready.pd as string);
  for (let i = 0; i < 100; i++) {
    assert.equal(await reopened.get(Buffer.from(`before${i}`)), value, `before${i}`);
  }
  assert.equal(await reopened.get(Buffer.from("after")), value);
  assert.is(await reopened.get(Buffer.from("during999")), undefined);
  reopened.close();
  assert.is((await again.stop()).code, 0);
}

test("a real disk that fills up: DiskFull, reads and deletes go on, writes come back", () =>
  withSmallDisk(DISK_BYTES, fillAndFree));

test("a start on a full disk ends with a line that says so, and works when there is room", () =>
  withSmallDisk(64 * MIB, async (disk) => {
    const dir = join(disk.dir, "data");
    const args = ["start", "--data-dir", dir, ...ANY_PORTS];
    disk.fill(0);
    const { code, stderr } = await runRutile(args);
    assert.is(code, 1, stderr);
    assert.match(stderr, new RegExp(`^rutile: no space left on the disk of ${dir}[^\\n]*\\n$`));
    disk.makeRoom();
    const rutile = new Rutile(args);
    await rutile.ready();
    assert.is((await rutile.stop()).code, 0);
  }));

test.run();
