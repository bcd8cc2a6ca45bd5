/**
 * What a store may touch, and how URLs are read.
 * @alone
 */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, withoutSecrets } from "../../../../src/base/index.js";
import { checkEndpoint } from "../../../../src/engine/external_storage/allowed.js";
import {
  type AllowedStorage,
  openStorage,
  parseLocation,
  type S3Location,
  S3Storage,
} from "../../../../src/engine/external_storage/index.js";
import { endpointOf } from "../../../../src/engine/external_storage/s3_requests.js";
import { tmpDir } from "../../../support/tmp.js";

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
    const refusal = /may not access .*backups-other.*backup\.allowed-folders/;
    assert.match(await outcomeOf(() => write(path, name, allowed)), refusal);
    const read = async () => (await openStorage({ kind: "local", path }, allowed)).open(name);
    assert.match(await outcomeOf(read), refusal);
  }
  for (const name of ["../backups-other/a", join(outside, "a"), "", "a//b", "a\0"]) {
    assert.match(await outcomeOf(() => write(inside, name, allowed)), /not a valid file name/);
  }
  assert.match(await outcomeOf(() => write(inside, "dangling/a", allowed)), /cannot write/);
  assert.match(await outcomeOf(() => write("backups", "a", allowed)), /not an absolute path/);
  assert.equal(readdirSync(outside), []);
});

test('"auto" allows temporary files and loopback, but only to a store that listens on loopback', async () => {
  const folder = tmpDir("auto");
  const auto = only({ folders: ["auto"], endpoints: ["auto"] });
  const shared = { ...auto, isOneMachine: false };
  assert.is(await outcomeOf(() => write(folder, "a", auto)), "allowed");
  assert.match(await outcomeOf(() => write(folder, "b", shared)), /allowed-folders.*allows nothing/);
  const check = (url: string, allowed: AllowedStorage) => outcomeOf(() => checkEndpoint(new URL(url), allowed));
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
    assert.throws(() => endpointOf({ ...location, [field]: "example.test/#" }), /not a valid bucket name|must look/);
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
  assert.match(await outcomeOf(() => storage.open("pipe")), /pipe: it is not a file/);
});

test("URLs are read as BR reads them, and a wrong one shows no secret", async () => {
  assert.equal(["a b", "C:\\x", "local:///a%20b", "FILE:///a"].map(parseLocation), [
    ...["a b", "C:\\x", "/a b", "/a"].map((path) => ({ kind: "local", path })),
  ]);
  const url = "S3://b/p%20q/?Access_Key=k&secret-access-key=a+b%2Fc=&force-path-style=false";
  const { accessKey, bucket, forcePathStyle, prefix, secretAccessKey } = parseLocation(url) as S3Location;
  assert.equal([bucket, prefix, accessKey, secretAccessKey, forcePathStyle], ["b", "/p q/", "k", "a+b/c=", false]);
  assert.match(await outcomeOf(() => parseLocation("s3://b?endpiont=x")), /did you mean endpoint/);
  assert.not.match(await outcomeOf(() => parseLocation("s3://b?secret-access-key=a&HIDDEN")), /HIDDEN/i);
  assert.match(await outcomeOf(() => parseLocation("gcs://b")), /gcs:\/\/ is not supported/);
});

/** Returns all that a command could show of a place. It sends nothing. */
function shownOf(text: string): string {
  try {
    const location = parseLocation(text);
    if (location.kind === "local") return `the folder ${location.path}`;
    return `${new S3Storage(location).placeOf("")} at ${endpointOf(location).origin}`;
  } catch (error) {
    assert.is((error as { code?: string }).code, "RUTILE:ExternalStorage:NotAllowed", text);
    return `refused: ${(error as Error).message}`;
  }
}

test("no slip of one character makes a folder of a URL, or shows its secret", () => {
  for (const before of ["?", "/p?", "/p?region=r&", "/p?endpoint=http://h.test&"]) {
    for (const name of ["access-key", "secret_access_key", "session-token"]) {
      const head = `s3://b${before}${name}=`;
      for (let at = 0; at < head.length; at++) {
        for (const slip of ["", "%3F", ..." /\\:;?&#=@,'x"]) {
          for (const dropped of [0, 1]) {
            const text = `${head.slice(0, at)}${slip}${head.slice(at + dropped)}hidden/hidden`;
            assert.not.match(shownOf(text), /hidden|^the path/, text);
          }
        }
      }
    }
  }
});

test("what is nearly a URL is refused, and what is a path is not", async () => {
  const secrets = [
    ...["s3://id:hidden@b/p", "s3://id:hidden/hidden@b", "s3://b?endpoint=http://id:hidden@h.test"],
    ...["local:///a?secret-access-key=hidden", "b/p?AWS_SECRET_ACCESS_KEY=hidden", "s3://b?scret=hidden"],
  ];
  const others = [
    ...["s3:/b/p", "S3:b", "s3//b", " s3://b", "s3:///b", "gcs:/b", "local:/a", "b/p?region=r"],
    ...["s3://b/p&endpoint=http://h.test", "s3://b?acl=a?endpoint=http://h.test"],
  ];
  for (const text of [...secrets, ...others]) {
    assert.match(shownOf(text), /^refused/, text);
    assert.not.match(shownOf(text) + withoutSecrets(`cannot open '${text}'`), "hidden", text);
  }
  for (const path of ["s3", "s3/monday", "./s3:/b", "at 12:30", "C:/x", "a/region=eu", "why?"]) {
    assert.is(shownOf(path), `the folder ${path}`);
  }
  assert.match(shownOf("s3://b/region=eu/a@b"), "s3://b/region=eu/a@b/");
  const root = tmpDir("mistyped");
  const byStore = () => write(`${root}/s3/b?access-key=hidden`, "a", only({ folders: [root] }));
  assert.match(await outcomeOf(byStore), /^the directory name looks like a mistyped URL/);
});

test("a name for a shell or for another host is refused, unless that folder exists", () => {
  const names = [
    ...["~", "~/backups", "~me/backups", "$HOME/backups", "%APPDATA%\\backups"],
    ...["me@host:backups", "me@10.0.0.1:2026", "me@[::1]:b", "nas.local:/b", "remote:b"],
  ];
  const before = process.cwd();
  process.chdir(tmpDir("names"));
  try {
    for (const name of names) {
      assert.match(shownOf(name), /^refused: .*(shell|other hosts).*prefix it with "\.\/"/, name);
      assert.is(shownOf(`./${name}`), `the folder ./${name}`);
      mkdirSync(name, { recursive: true });
      assert.is(shownOf(name), `the folder ${name}`);
    }
    assert.match(shownOf("local://~/other"), /^refused/);
    for (const path of ["shop-2026-03-01T14:05:00Z", "shop@2026-03-01T14:05", "a/~", "a/me@h:b"])
      assert.is(shownOf(path), `the folder ${path}`);
  } finally {
    process.chdir(before);
  }
});

test.run();
