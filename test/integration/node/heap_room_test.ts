/**
 * Large values do not cost a store a full collection every few calls.
 * @full
 * @seconds 4
 */
import { randomBytes } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { GIB, MIB } from "../../../src/base/index.js";
import { connect } from "../../../src/client/index.js";
import { growingPercent } from "../../../src/node/process/heap_room.js";
import { ANY_PORTS, Rutile } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";

test("the room is bounded in bytes, and by the memory of a small container", () => {
  assert.is(growingPercent(32 * MIB, 16 * GIB), 400);
  assert.is(growingPercent(32 * MIB, 512 * MIB), 100);
  assert.is(growingPercent(GIB, 16 * GIB), 0);
});

test("48 puts and gets of 1 MiB cause few full collections", async () => {
  const args = ["start", ...ANY_PORTS, "--data-dir", tmpDir("heap")];
  const node = new Rutile(args, { nodeFlags: ["--trace-gc"] });
  const client = await connect((await node.ready()).pd as string);
  // Those that give memory back, marked "(reduce)", depend on time.
  const collections = (): number => node.stdout.split(/Mark-Compact \d/).length;
  const value = randomBytes(MIB);
  const before = collections();
  for (let i = 0; i < 48; i++) await client.put(`k${i}`, value);
  for (let i = 0; i < 48; i++) assert.ok(value.equals((await client.get(`k${i}`)) as Uint8Array));
  const count = collections() - before;
  await client.close();
  await node.kill();
  assert.ok(count <= 10, `${count} full collections`);
});

test.run();
