/**
 * What a long log in S3 costs in requests: a restore, the status, and a writer's audit.
 * @full
 * @timeout 600
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fillWithLog, slowDown } from "../../../support/backup/long_log.js";
import { spansOf, withRestored } from "../../../support/backup/moments.js";
import { withBucket } from "../../../support/backup/s3_bucket.js";

const SEGMENTS = 600;

test("a restore fetches ahead, reads a segment in one request, and lists only beyond the end", () =>
  withBucket(async (bucket, { requests, url }) => {
    bucket.pageKeys = 1000;
    await fillWithLog(bucket, SEGMENTS);
    const seen = slowDown(bucket, 25);
    await withRestored([url], async (db) => {
      assert.is(await db.text.get("last"), `${SEGMENTS}`);
      assert.is(await db.text.get("7"), `${SEGMENTS - 93}`);
    });
    assert.ok(seen.most >= 8 && seen.most <= 40, `${seen.most} requests at once`);
    assert.ok(requests.length < 2 * SEGMENTS + 100, `${requests.length} requests`);
    const listings = requests.filter((line) => /prefix=[^&]*log/.test(line));
    assert.equal(
      listings.filter((line) => !/0{9}6\d\d/.test(line)),
      [],
    );
    requests.length = 0;
    assert.is((await spansOf(url)).length, 1);
    assert.ok(requests.length < 50, `${requests.length} requests for the status`);
  }));

test.run();
