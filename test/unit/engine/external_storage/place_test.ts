/**
 * The place of a backup, in a folder and in S3, with a key and without: listings by range, reads and their cost.
 * @alone
 */
import { rejects } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8 } from "../../../../src/base/index.js";
import {
  type BackupLocation,
  backupLocation,
  parseLocation,
  type S3Location,
  S3Storage,
  textIn,
} from "../../../../src/engine/external_storage/index.js";
import { S3Requests } from "../../../../src/engine/external_storage/s3_requests.js";
import { refusal, withBucket, xml } from "../../../support/backup/s3_bucket.js";
import { tmpDirInMemory } from "../../../support/tmp.js";

const FAILED = { code: "RUTILE:ExternalStorage:Failed" };
const PREFIX = "some/prefix/";

async function bytesIn(place: BackupLocation, name: string): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of (await place.stream(name)) ?? []) chunks.push(chunk);
  return Buffer.concat(chunks);
}

function page(names: readonly string[], next?: number): ReturnType<typeof xml> {
  const keys = names.map((name) => `<Contents><Key>${PREFIX}${name}</Key></Contents>`).join("");
  const token = next === undefined ? "" : `<NextContinuationToken>${next}</NextContinuationToken>`;
  return xml("ListBucketResult", `<IsTruncated>${next !== undefined}</IsTruncated>${token}${keys}`);
}

const tokenOf = (url = ""): number => Number(/continuation-token=(\d+)/.exec(url)?.[1] ?? 0);

test("a listing has the names of its range in byte order, also if S3 ignores start-after", () =>
  withBucket(async (bucket, { url }) => {
    const names = ["1", "10", "2", "B", "a", "a b", "a+", "\uff21", "😀"];
    for (const given of [tmpDirInMemory("place"), url]) {
      const place = backupLocation(given, { key: randomBytes(32) }).below("log");
      await place.make();
      for (const name of [...names].reverse()) await place.createNew(name, utf8(name));
      for (const ignores of [false, true]) {
        bucket.ignoresStartAfter = ignores;
        assert.equal(await place.list(), names);
        assert.equal(await place.list({ after: "11" }), names.slice(2));
        assert.equal(await place.list({ limit: 0 }), []);
        for (const [i, after] of names.entries())
          assert.equal(await place.list({ after, limit: 3 }), names.slice(i + 1, i + 4));
      }
    }
  }));

test("a listing asks only for the pages of its range, unless they come out of order", () =>
  withBucket(async (bucket, { requests, url }) => {
    for (let i = 100; i < 200; i++) bucket.objects.set(`${PREFIX}${i}`, Buffer.of());
    bucket.pageKeys = 10;
    assert.equal(await backupLocation(url).list({ after: "150", limit: 2 }), ["151", "152"]);
    assert.is(requests.length, 2);
    bucket.serve = ({ request }) => (tokenOf(request.url) ? page(["a"]) : page(["c", "b"], 1));
    assert.equal(await backupLocation(url).list({ limit: 2 }), ["a", "b"]);
    bucket.serve = ({ request }) => page(["a"], 1 + (tokenOf(request.url) % 2));
    await rejects(backupLocation(url, { triesMax: 1 }).list(), /has no continuation token/);
  }));

test("a log of more than a million segments is listed, also in short pages", async () => {
  const [pages, keys] = [10_100, 100];
  let sent = 0;
  /** It hands out pages as they are after parsing, which would take half a minute. */
  class Paging extends S3Requests {
    override async send<T>(): Promise<T> {
      const names = Array.from({ length: keys }, (_, i) => `${1e7 + sent * keys + i}`);
      return { keys: names, next: ++sent < pages ? `${sent}` : undefined } as T;
    }
  }
  const location = parseLocation("s3://bucket?endpoint=http://127.0.0.1:1") as S3Location;
  assert.is((await new S3Storage(location, new Paging(location, {})).list()).length, pages * keys);
});

test("a stream has the bytes of its file, for one request in 8 MiB", () =>
  withBucket(async (_bucket, { requests, url }) => {
    const all = randomBytes(8 * MIB + 1);
    for (const given of [tmpDirInMemory("place"), url]) {
      for (const key of [undefined, randomBytes(32)]) {
        const place = backupLocation(given, { key });
        assert.is(await place.stream("missing"), undefined);
        for (const size of [0, 1, 300_000, all.length]) {
          await place.replace("a", all.subarray(0, size));
          requests.length = 0;
          assert.ok(all.subarray(0, size).equals(await bytesIn(place, "a")));
          if (given === url && size > 0) assert.is(requests.length, Math.ceil(size / (8 * MIB)));
        }
      }
    }
  }));

test("a stream is of one version of its object, and trusts no answer without a size", () =>
  withBucket(async (bucket, { url }) => {
    const place = backupLocation(url);
    bucket.objects.set(`${PREFIX}a`, Buffer.alloc(8 * MIB + 1));
    bucket.serve = ({ apply }) => {
      const reply = apply();
      bucket.objects.set(`${PREFIX}a`, Buffer.from("whole"));
      return reply;
    };
    await rejects(bytesIn(place, "a"), /replaced while it was read/);
    const replies = [{ status: 200, body: "who" }];
    bucket.serve = ({ apply }) => replies.pop() ?? apply();
    assert.is(await textIn(place, "a"), "whole");
  }));

test("64 streams are under way at once", () =>
  withBucket(async (bucket, { url }) => {
    bucket.objects.set(`${PREFIX}a`, Buffer.from("text"));
    const held: (() => void)[] = [];
    bucket.serve = ({ apply, response }) => {
      const { body, headers, status } = apply();
      held.push(() => response.writeHead(status, headers).end(body));
      if (held.length === 64) for (const answer of held) answer();
      return undefined;
    };
    const place = backupLocation(url);
    const texts = await Promise.all(Array.from({ length: 64 }, () => textIn(place, "a")));
    assert.equal(texts, Array(64).fill("text"));
  }));

for (const status of [501, 400])
  test(`${status} NotImplemented for If-None-Match is remembered by all folders of a place`, () =>
    withBucket(async (bucket, { url }) => {
      let refused = 0;
      bucket.serve = ({ apply, request }) =>
        request.headers["if-none-match"] && ++refused ? refusal(status, "NotImplemented") : apply();
      const place = backupLocation(url);
      for (const name of ["log", "bases", "log/more"]) assert.ok(await place.below(name).createNew("a", utf8("first")));
      assert.not.ok(await place.below("log").createNew("a", utf8("second")));
      assert.equal([refused, await textIn(place, "log/a")], [1, "first"]);
    }));

test("keys that may not delete are refused at once, and still store files", () =>
  withBucket(async (bucket, { requests, url }) => {
    const place = backupLocation(url);
    const deletions = (): number => requests.splice(0).filter((it) => /^DELETE/.test(it)).length;
    for (const reply of [refusal(403, "AccessDenied"), { status: 403 }, refusal(405, "No")]) {
      let refused = ["delete", "abort"];
      bucket.serve = ({ apply, operation }) => (refused.includes(operation) ? reply : apply());
      await place.replace("a", new Uint8Array(5 * MIB + 1));
      await place.replace("b", utf8("b"));
      const message = /^failed to delete object s3:\/\/bucket\/some\/prefix\/a .* HTTP 40/;
      await rejects(place.remove("a"), { ...FAILED, message });
      await rejects(place.removeAll(), { ...FAILED, message });
      assert.is(deletions(), 2);
      refused = ["part", "abort"];
      await rejects(place.replace("c", new Uint8Array(5 * MIB)), /failed to put object/);
      assert.is(deletions(), 1);
    }
  }));

test("a folder fails with typed errors", async () => {
  const folder = tmpDirInMemory("place");
  const place = backupLocation(folder);
  mkdirSync(join(folder, "inner"));
  writeFileSync(join(folder, "file"), "");
  await rejects(place.remove("inner"), { ...FAILED, message: /cannot remove .*inner/ });
  await rejects(place.below("x".repeat(300)).removeAll(), FAILED);
  await rejects(place.below("file").removeUnfinished(), FAILED);
  await rejects(place.below("file").replace("a", utf8("")), FAILED);
  const chunks = await place.stream("file");
  await place.remove("file");
  await rejects(async () => chunks?.[Symbol.asyncIterator]().next(), FAILED);
});

test("the endpoint is the URL's, or else that of AWS_ENDPOINT_URL_S3, or else that of AWS_ENDPOINT_URL", () => {
  const { env } = process;
  const endpointOf = (url: string) => (parseLocation(url) as S3Location).endpoint;
  try {
    process.env = { AWS_ENDPOINT_URL: "http://127.0.0.1:1", AWS_ENDPOINT_URL_S3: "" };
    assert.is(endpointOf("s3://bucket"), "http://127.0.0.1:1");
    process.env.AWS_ENDPOINT_URL_S3 = "http://127.0.0.1:2";
    assert.is(endpointOf("s3://bucket"), "http://127.0.0.1:2");
    assert.is(endpointOf("s3://bucket?endpoint=http://127.0.0.1:3"), "http://127.0.0.1:3");
  } finally {
    process.env = env;
  }
});

test("a lock in S3 keeps a second backup out for as long as the first one runs", () =>
  withBucket(async (bucket, { url }) => {
    const second = (): Promise<void> => backupLocation(url).locked("backup", async () => {});
    await backupLocation(url).locked("backup", () => rejects(second, /another backup is writing s3:..bucket/));
    assert.is(bucket.objects.size, 0);
    await second();
  }));

test("a lock in S3 that stands still is taken over, and its holder changes no more files", () =>
  withBucket(async (bucket, { url }) => {
    const [first, second] = [backupLocation(`${url}&region=cut-off`), backupLocation(url)];
    await first.locked("backup", async () => {
      bucket.serve = ({ apply, request }) =>
        request.headers.authorization?.includes("cut-off") ? refusal(403, "AccessDenied") : apply();
      await second.locked("backup", () => second.replace("txn.bin", utf8("second")));
      bucket.serve = ({ apply }) => apply();
      await rejects(first.replace("txn.bin", utf8("first")), /another backup has taken over/);
      await rejects(first.remove("txn.bin"), /another backup has taken over/);
    });
    assert.is(await textIn(second, "txn.bin"), "second");
  }));

test.run();
