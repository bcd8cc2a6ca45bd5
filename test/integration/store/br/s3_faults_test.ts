/**
 * Backups of a store and of `rutile ctl` on an S3 that fails, and with URLs that are mistyped.
 * @full
 */

import { randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../../src/client/index.js";
import { filesOf, withBackupRig } from "../../../support/backup/rig.js";
import { type Bucket, type Operation, refusal, withBucket, xml } from "../../../support/backup/s3_bucket.js";
import { NO_DEADLINES } from "../../../support/client/cluster.js";
import { runCtl } from "../../../support/client/ctl.js";
import { eventually } from "../../../support/eventually.js";
import { Rutile } from "../../../support/process/rutile.js";
import { startRutile } from "../../../support/process/rutile_process.js";
import { tmpDir } from "../../../support/tmp.js";

/** Resolves when a part has arrived. It gets no answer. */
function heldPart(bucket: Bucket): Promise<void> {
  return new Promise((resolve) => {
    bucket.serve = ({ apply, operation }) => (operation === "part" ? void resolve() : apply());
  });
}

function failEachOnce(bucket: Bucket): void {
  const failed = new Set<Operation>();
  bucket.serve = ({ apply, operation }) => {
    if (failed.has(operation)) return apply();
    failed.add(operation);
    return operation === "complete" ? { status: 200, body: "  " } : refusal(400, "RequestTimeout");
  };
}

test("a store aborts the upload of a cancelled backup, and stores the next one", () =>
  withBucket((bucket, { location: s3 }) => {
    const allowed = { folders: [], endpoints: [s3.endpoint], isOneMachine: false };
    return withBackupRig({ backup: { allowed } }, async (rig) => {
      for (let i = 0; i < 6; i++) await rig.store.put({ [i]: randomBytes(2_000_000).toString("base64") });
      const held = heldPart(bucket);
      const call = rig.call({ storageBackend: { s3 } }).on("error", () => {});
      await held;
      assert.is(bucket.uploads.size, 1);
      call.cancel();
      await eventually("the upload is aborted", () => bucket.uploads.size === 0);
      failEachOnce(bucket);
      const files = filesOf(await rig.backUp({ storageBackend: { s3 } }));
      const before = (await rig.scan()).join();
      await rig.replaceData([]);
      await rig.restore(files, { storageBackend: { s3 } });
      assert.ok((await rig.scan()).join() === before);
    });
  }));

test("ctl aborts its upload at a signal, goes on, and never writes over the finished backup", () =>
  withBucket(async (bucket, { location }) => {
    const node = await startRutile();
    try {
      const client = await connect({ pdEndpoints: [node.ready.pd], ...NO_DEADLINES });
      for (let i = 0; i < 12; i++) await client.put(`k${i}`, randomBytes(1_000_000));
      await client.close();
      const url = `s3://bucket/monday?endpoint=${location.endpoint}&access-key=a&secret-access-key=b`;
      const args = ["--pd", node.ready.pd, "backup", url];
      for (const signal of ["SIGINT", "SIGTERM"] as const) {
        const held = heldPart(bucket);
        const ctl = new Rutile(["ctl", ...args], { isServer: false });
        await Promise.race([held, ctl.exited]);
        assert.is(bucket.uploads.size, 1, ctl.stderr);
        ctl.child.kill(signal);
        assert.equal([(await ctl.exited).signal, bucket.uploads.size], [signal, 0]);
      }
      failEachOnce(bucket);
      const resumed = await runCtl(...args);
      assert.is(resumed.code, 0, resumed.error);
      assert.match(resumed.error, "resuming the backup");
      assert.match((await runCtl(...args)).error, "is not empty");
      const lagging = xml("ListBucketResult", "<IsTruncated>false</IsTruncated>");
      bucket.serve = ({ apply, operation }) => (operation === "list" ? lagging : apply());
      assert.match((await runCtl(...args)).error, "is not empty");
      assert.is((await runCtl("backup", "verify", url)).code, 0);

      const folder = tmpDir("mistyped");
      const secret = url.replace("key=b", "key=HIDDEN");
      for (const words of [
        ["backup", join(folder, secret)],
        ["backup", `--to=${secret}`],
        ["import", secret],
        [secret],
      ]) {
        const ctl = new Rutile(["ctl", ...args.slice(0, 2), ...words], { isServer: false });
        assert.ok((await ctl.exited).code);
        assert.not.match(ctl.stdout + ctl.stderr, "HIDDEN");
      }
      assert.equal(readdirSync(folder), []);
    } finally {
      await node.stop();
    }
  }));

test.run();
