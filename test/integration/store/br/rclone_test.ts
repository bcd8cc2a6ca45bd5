/**
 * `rclone serve s3`, which names a document, answers a range and sorts a listing in ways of its own.
 * @full
 */
import { randomBytes } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8 } from "../../../../src/base/index.js";
import { backupLocation } from "../../../../src/engine/external_storage/index.js";
import { rclonePresent, withRclone } from "../../../support/backup/rclone.js";

if (rclonePresent()) {
  test("a file of several parts is stored, and read by ranges", () =>
    withRclone(async (url) => {
      const [place, bytes] = [backupLocation(url, { triesMax: 1 }), randomBytes(11 * MIB)];
      await place.replace("large", bytes);
      for (const file of [await place.stream("large"), (await place.input("large"))?.chunks()]) {
        const chunks: Uint8Array[] = [];
        for await (const chunk of file ?? []) chunks.push(chunk);
        assert.ok(bytes.equals(Buffer.concat(chunks)));
      }
      await place.removeAll();
      assert.equal(await place.list(), []);
    }));

  test("a listing has all names of its range, in whichever order they were written", () =>
    withRclone(async (url) => {
      const place = backupLocation(url).below("log");
      const names = ["1.seg", "2.seg", "3.seg", "4.seg", "5.seg"];
      for (const name of [...names].reverse()) await place.createNew(name, utf8(name));
      assert.equal(await place.list({ limit: 1 }), ["1.seg"]);
      for (const [i, after] of names.entries()) {
        assert.equal(await place.list({ after }), names.slice(i + 1));
        assert.equal(await place.list({ after, limit: 2 }), names.slice(i + 1, i + 3));
      }
    }));
}

test.run();
