/** A backup that cannot succeed ends BR 5 and BR 8.5, though the store leads only one region. */
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../src/base/index.js";
import { fileFailure } from "../../../../src/engine/external_storage/local.js";
import type { backup } from "../../../../src/format/pb/index.js";
import { backupFailureText } from "../../../../src/store/br/index.js";
import { verdictOfBr5, verdictOfBr8 } from "../../../support/backup/br_verdict.js";
import { filesOf, withBackupRig } from "../../../support/backup/rig.js";
import { refusal, withBucket } from "../../../support/backup/s3_bucket.js";
import { LogLines } from "../../../support/log_lines.js";
import { tmpDir } from "../../../support/tmp.js";

test("each lasting failure ends both versions of BR, and its reason is in the answer and in the log", () =>
  withBucket(async (bucket, { location: s3 }) => {
    const [folder, other, logger] = [tmpDir("allowed"), tmpDir("other"), new LogLines()];
    const allowed = { folders: [folder], endpoints: [s3.endpoint], isOneMachine: false };
    const to = (storageBackend: backup.IStorageBackend | null) => ({ storageBackend });
    const cases: [backup.IBackupRequest, RegExp, ReturnType<typeof verdictOfBr8>][] = [
      [to({ local: { path: other } }), /backup\.allowed-folders/, "permission denied"],
      [
        to({ s3: { ...s3, endpoint: s3.endpoint.replace("http:", "https:") } }),
        /backup\.allowed-endpoints/,
        "permission denied",
      ],
      [to({ local: { path: join(folder, "file") } }), /cannot write .*ENOTDIR/, "gives up"],
      [to({ s3 }), /HTTP 507 XMinioStorageFull/, "gives up"],
      [to(null), /without storage/, "gives up"],
      [to({ gcs: {} }), /does not serve gcs/, "gives up"],
      [to({ s3: { ...s3, roleArn: "r" } }), /no roles/, "gives up"],
      [{ cipherInfo: { cipherType: 2, cipherKey: utf8("short") } }, /key of 16 bytes, not 5/, "gives up"],
      [{ cipherInfo: { cipherType: 5 } }, /method 5 is not supported/, "gives up"],
      [{ endVersion: 0 }, /from version 0 to 0/, "gives up"],
      [{ startVersion: 9, endVersion: 8 }, /from version 9 to 8/, "gives up"],
      [{ cf: "other" }, /other/, "gives up"],
    ];
    writeFileSync(join(folder, "file"), "");
    bucket.serve = () => refusal(507, "XMinioStorageFull");
    await withBackupRig({ folder, logger, backup: { allowed } }, async (rig) => {
      await rig.store.put({ a: "1" });
      for (const [fields, reason, verdict] of cases) {
        const messages = (await rig.backUp(fields)).map(({ error }) => error?.msg ?? "");
        assert.match(messages[0] ?? "", reason);
        assert.equal([verdictOfBr8(messages), verdictOfBr5(messages)], [verdict, "gives up"], `${reason}`);
        const logged = logger.lines.splice(0).filter(({ message }) => message === "backup failed");
        assert.equal(
          logged.map(({ fields }) => fields.cause),
          [messages[0]],
        );
      }
      assert.is(filesOf(await rig.backUp({ storageBackend: { noop: {} } })).length, 1);
      assert.is(rig.store.served.fixture.engine.stats().snapshotsOpen, 0);
      assert.equal(readdirSync(folder).concat(readdirSync(other)), ["file"]);
    });
  }));

test("errors of the file system get the names that BR explains", () => {
  const textOf = (code: string): string =>
    backupFailureText(fileFailure("write", "/b/1.sst", Object.assign(new Error(code), { code })));
  for (const code of ["EACCES", "EPERM", "EROFS"]) assert.is(verdictOfBr8([textOf(code)]), "permission denied", code);
  assert.is(verdictOfBr8([textOf("ENOENT")]), "not found");
  assert.is(textOf("ENOSPC"), "cannot write /b/1.sst: ENOSPC");
});

test.run();
