/** What a store may touch, how URLs are read, and what becomes of a storage's failures. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8 } from "../../../src/base/index.js";
import { checkEndpoint } from "../../../src/external_storage/allowed.js";
import {
  type AllowedStorage,
  openStorage,
  parseLocation,
  type S3Location,
  S3Storage,
} from "../../../src/external_storage/index.js";
import { endpointOf } from "../../../src/external_storage/s3_requests.js";
import { withS3Mock } from "../../support/backup/s3_mock.js";
import { tmpDir } from "../../support/tmp.js";

const only = (given: Partial<AllowedStorage>): AllowedStorage => ({
  ...{ folders: [], endpoints: [], isOneMachine: true },
  ...given,
});

async function outcomeOf(work: () => unknown): Promise<string> {
  try {
    await work();
    return "allowed";
  } catch (error) {
    return (error as Error).message;
  }
}

async function write(path: string, name: string, allowed: AllowedStorage): Promise<void> {
  const file = await (await openStorage({ kind: "local", path }, allowed)).create(name);
  await file.write(utf8("bytes"));
  await file.finish();
}

test("no path, name or link leads out of the allowed folders", async () => {
  const root = tmpDir("allowed");
  const [inside, outside] = [join(root, "backups"), join(root, "backups-other")];
  for (const folder of [inside, outside]) mkdirSync(folder);
  symlinkSync(outside, join(inside, "link"));
  symlinkSync(join(outside, "missing"), join(inside, "dangling"));
  symlinkSync(inside, join(root, "alias"));
  const allowed = only({ folders: [join(root, "alias")] });
  await write(join(inside, "new/..monday"), "1/a.sst", allowed);
  assert.is(readFileSync(join(inside, "new/..monday/1/a.sst"), "utf8"), "bytes");
  for (const [path, name] of [
    [outside, "a"],
    [`${inside}/../backups-other`, "a"],
    [join(inside, "link/new"), "a"],
    [inside, "link/a"],
  ] as const) {
    const refusal = /may not touch .*backups-other.*backup\.allowed-folders/;
    assert.match(await outcomeOf(() => write(path, name, allowed)), refusal);
    const read = async () => (await openStorage({ kind: "local", path }, allowed)).open(name);
    assert.match(await outcomeOf(read), refusal);
  }
  for (const name of ["../backups-other/a", join(outside, "a"), "", "a//b", "a\0"]) {
    assert.match(await outcomeOf(() => write(inside, name, allowed)), /no name of a file/);
  }
  assert.match(await outcomeOf(() => write(inside, "dangling/a", allowed)), /cannot write/);
  assert.match(await outcomeOf(() => write("backups", "a", allowed)), /no absolute path/);
  assert.equal(readdirSync(outside), []);
});

test('"auto" allows temporary files and loopback, but only to a store that listens on loopback', async () => {
  const folder = tmpDir("auto");
  const auto = only({ folders: ["auto"], endpoints: ["auto"] });
  const shared = { ...auto, isOneMachine: false };
  assert.is(await outcomeOf(() => write(folder, "a", auto)), "allowed");
  assert.match(
    await outcomeOf(() => write(folder, "b", shared)),
    /allowed-folders.*allows nothing/,
  );
  const check = (url: string, allowed: AllowedStorage) =>
    outcomeOf(() => checkEndpoint(new URL(url), allowed));
  for (const url of ["http://127.0.0.1:1", "http://localhost:1", "http://[::1]:1"]) {
    assert.is(await check(url, auto), "allowed");
    assert.match(await check(url, shared), /backup\.allowed-endpoints/);
  }
  assert.match(await check("http://127.0.0.1.example.test", auto), /backup\.allowed-endpoints/);
});

test("an endpoint is allowed by its scheme, host and port", () => {
  const allowed = only({ endpoints: ["http://minio.test:9000/", "https://*.Cloud.test"] });
  const isAllowed = (url: string): boolean => {
    try {
      checkEndpoint(new URL(url), allowed);
      return true;
    } catch {
      return false;
    }
  };
  const good = ["http://MINIO.test:9000/path", "https://s3.eu.cloud.test:443"];
  const bad = [
    ...["http://minio.test", "https://minio.test:9000", "http://a.minio.test:9000"],
    ...["https://othercloud.test", "https://a.cloud.test.example.test", "http://a.cloud.test"],
  ];
  assert.equal([...good, ...bad].filter(isAllowed), good);
  const location = parseLocation("s3://bucket?endpoint=&region=eu-1") as S3Location;
  assert.is(endpointOf(location).origin, "https://s3.eu-1.amazonaws.com");
  for (const field of ["bucket", "region", "endpoint"]) {
    assert.throws(
      () => endpointOf({ ...location, [field]: "example.test/#" }),
      /no name|must look/,
    );
  }
});

test("a file appears only when it is finished, and a pipe is no file", async () => {
  const path = tmpDir("local");
  const storage = await openStorage({ kind: "local", path }, only({ folders: [path] }));
  const file = await storage.create("a");
  await file.write(utf8("half"));
  assert.not.ok(existsSync(join(path, "a")));
  await file.abort();
  assert.equal(readdirSync(path), []);
  assert.is(await storage.open("a"), undefined);
  execFileSync("mkfifo", [join(path, "pipe")]);
  assert.match(await outcomeOf(() => storage.open("pipe")), /pipe: it is no file/);
});

test("URLs are read as BR reads them, and a wrong one shows no secret", async () => {
  assert.equal(["a b", "C:\\x", "local:///a%20b", "FILE:///a"].map(parseLocation), [
    ...["a b", "C:\\x", "/a b", "/a"].map((path) => ({ kind: "local", path })),
  ]);
  const url = "S3://b/p%20q/?Access_Key=k&secret-access-key=a+b%2Fc=&force-path-style=false";
  const { accessKey, bucket, forcePathStyle, prefix, secretAccessKey } = parseLocation(
    url,
  ) as S3Location;
  assert.equal(
    [bucket, prefix, accessKey, secretAccessKey, forcePathStyle],
    ["b", "/p q/", "k", "a+b/c=", false],
  );
  assert.match(await outcomeOf(() => parseLocation("s3://b?endpiont=x")), /did you mean endpoint/);
  assert.not.match(
    await outcomeOf(() => parseLocation("s3://b?secret-access-key=a&HIDDEN")),
    /HIDDEN/i,
  );
  assert.match(await outcomeOf(() => parseLocation("gcs://b")), /gcs:\/\/ is not supported/);
});

async function put(location: S3Location, bytes: Uint8Array): Promise<void> {
  const file = await new S3Storage(location).create("a b");
  await file.write(bytes);
  await file.finish();
}

test("S3: a passing failure is repeated; a refusal is not, and a redirect is not followed", async () => {
  await withS3Mock(
    (response, _request, count) => (count === 1 ? response.writeHead(503).end() : response.end()),
    async ({ location, requests }) => {
      await put(location, utf8("x"));
      assert.equal(requests, Array(2).fill("PUT /bucket/some/prefix/a%20b"));
    },
  );
  for (const [status, advice] of [
    [403, /check the keys/],
    [307, /check the region/],
  ] as const) {
    await withS3Mock(
      (response) =>
        response
          .writeHead(status, { location: "/other" })
          .end("<Error><Code>No&amp;\u001b</Code></Error>"),
      async ({ location, requests }) => {
        const message = await outcomeOf(() => put(location, utf8("x")));
        assert.match(
          message,
          `failed to put object s3://bucket/some/prefix/a b at ${location.endpoint}`,
        );
        assert.match(message, `HTTP ${status} No&\\u001b`);
        assert.match(message, advice);
        assert.not.match(message, /SECRET|TOKEN/);
        assert.is(requests.length, 1);
      },
    );
  }
});

test("S3: a completion that fails after its status of 200 is repeated", () =>
  withS3Mock(
    (response, _request, count) => {
      const bodies = [
        "<UploadId>a&amp;b</UploadId>",
        "",
        "<Error><Code>InternalError</Code></Error>",
      ];
      response.writeHead(200, { etag: '"1"' }).end(bodies[count - 1]);
    },
    async ({ location, requests }) => {
      await put(location, new Uint8Array(5 * MIB));
      const steps = [
        "POST uploads=",
        "PUT partNumber=1&uploadId=a%26b",
        ...Array(2).fill("POST uploadId=a%26b"),
      ];
      assert.equal(
        requests.map((line) => line.replace(/\/.*\?/, "")),
        steps,
      );
    },
  ));

test("S3: an answer that is not the range that was asked for is refused", () =>
  withS3Mock(
    (response) => response.writeHead(200, { "content-length": 10 }).end("0123456789"),
    async ({ location }) => {
      const file = await new S3Storage(location).open("a");
      assert.match(await outcomeOf(() => file?.read(2, 3)), /got 10 bytes for bytes=2-4/);
    },
  ));

test.run();
