/**
 * Where the keys for S3 come from. AWS's real provider talks to stand-ins on loopback for STS, the agent of a container
 * and the instance metadata, whose look-up is otherwise off.
 * @alone
 */
import { rejects } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Timers, utf8 } from "../../../../src/base/index.js";
import {
  backupLocation,
  openStorage,
  parseLocation,
  type S3Location,
  S3Storage,
  textIn,
} from "../../../../src/engine/external_storage/index.js";
import { SILENCE_MS } from "../../../../src/engine/external_storage/s3_http.js";
import { LOOKUP_MS } from "../../../../src/engine/external_storage/s3_keys.js";
import { type Account, withAccount } from "../../../support/backup/s3_account.js";
import { eventually } from "../../../support/eventually.js";
import { tmpDirInMemory } from "../../../support/tmp.js";

function fileWith(text: string, path = join(tmpDirInMemory("keys"), "file")): string {
  writeFileSync(path, text);
  return path;
}

const profile = (name: string, id: string): string =>
  `[${name}]\naws_access_key_id=${id}\naws_secret_access_key=secret-${id}\n`;

const container = ({ issuer }: Account) => ({
  AWS_CONTAINER_CREDENTIALS_FULL_URI: `${issuer}/container`,
});

const instance = ({ issuer }: Account) => ({
  AWS_EC2_METADATA_SERVICE_ENDPOINT: issuer,
  AWS_EC2_METADATA_DISABLED: "false",
});

const ROLES: Record<string, (account: Account) => Record<string, string>> = {
  "a container": container,
  "an instance": instance,
  "a web identity": () => ({
    AWS_WEB_IDENTITY_TOKEN_FILE: fileWith("identity"),
    AWS_ROLE_ARN: "arn:aws:iam::1:role/backup",
  }),
  "a profile": () => ({
    AWS_PROFILE: "backup",
    AWS_SHARED_CREDENTIALS_FILE: fileWith(
      `${profile("me", "MINE")}[backup]\nrole_arn=arn:aws:iam::1:role/backup\nsource_profile=me\n`,
    ),
  }),
};

for (const [name, variablesOf] of Object.entries(ROLES)) {
  test(`the role of ${name} signs, and one look-up replaces a token that S3 finds expired`, () =>
    withAccount(async (account) => {
      Object.assign(process.env, variablesOf(account));
      const place = backupLocation(account.url, { triesMax: 1 });
      const many = (work: (name: string) => Promise<unknown>) =>
        Promise.all(Array.from({ length: 8 }, (_, i) => work(`${i}`)));
      await many((file) => place.below("log").createNew(file, utf8("text")));
      assert.is(account.issued, 1);
      account.valid.clear();
      await many(async (file) => assert.is((await place.below("log").input(file))?.size, 4));
      account.valid.clear();
      await many(async (file) => assert.is(await textIn(place, `log/${file}`), "text"));
      assert.is(account.issued, 3);
    }));
}

test("an empty AWS_REGION counts as unset, also for the token service", () =>
  withAccount(async (account) => {
    Object.assign(process.env, ROLES["a web identity"]?.(account), { AWS_REGION: "", AWS_DEFAULT_REGION: "eu-1" });
    assert.is((parseLocation("s3://bucket") as S3Location).region, "eu-1");
    assert.equal([await backupLocation(account.url, { triesMax: 1 }).list(), account.issued], [[], 1]);
  }));

test("a token is replaced when it expires, without a refused request", () =>
  withAccount(async (account) => {
    Object.assign(process.env, container(account));
    account.lifeMs = 1000;
    const place = backupLocation(account.url);
    await eventually("a later token signs", async () => {
      await place.list();
      return account.signers.at(-1) !== "ROLE1";
    });
    assert.ok(account.signers.every((id) => account.valid.has(id)));
  }));

test("a profile is read again when its keys are refused, and no message shows them", () =>
  withAccount(async ({ url, valid }) => {
    const file = fileWith(profile("default", "FIRST"));
    process.env.AWS_SHARED_CREDENTIALS_FILE = file;
    const place = backupLocation(url);
    valid.add("FIRST");
    await place.list();
    valid.clear();
    await rejects(place.list(), /ExpiredToken: … is too old/);
    valid.add("SECOND");
    fileWith(profile("default", "SECOND"), file);
    await place.list();
  }));

test("keys of the URL come first, then those of the environment, and neither asks the provider", () =>
  withAccount(async (account) => {
    Object.assign(process.env, container(account), {
      AWS_ACCESS_KEY_ID: "OF_ENV",
      AWS_SECRET_ACCESS_KEY: "secret",
    });
    for (const query of ["&access-key=OF_URL&secret-access-key=secret", ""])
      await rejects(backupLocation(account.url + query).list(), /ExpiredToken/);
    assert.equal([account.signers, account.asked], [["OF_URL", "OF_ENV"], []]);
  }));

test("an open bucket gets unsigned requests, and nobody is asked for keys", () =>
  withAccount(async (account) => {
    Object.assign(process.env, instance(account));
    process.env.AWS_SHARED_CREDENTIALS_FILE = fileWith(profile("default", "MINE"));
    account.valid.add("");
    const place = backupLocation(account.url);
    await place.createNew("a", utf8("text"));
    assert.is(await textIn(place, "a"), "text");
    assert.equal([new Set(account.signers), account.asked], [new Set([""]), []]);
  }));

test("a request of BR gets no role of the store", () =>
  withAccount(async (account) => {
    Object.assign(process.env, container(account), instance(account));
    const allowed = { folders: [], endpoints: ["auto"], isOneMachine: true };
    const storage = await openStorage(parseLocation(account.url), allowed);
    // In this mode, the SDK would ask the instance for its region.
    process.env.AWS_DEFAULTS_MODE = "auto";
    await rejects(storage.open("a"), /HTTP 403/);
    assert.equal([new Set(account.signers), account.asked], [new Set([""]), []]);
  }));

test("without keys, the refusal says what was tried; a later request tries again", () =>
  withAccount(async (account) => {
    const code = "RUTILE:ExternalStorage:Failed";
    const message = /AccessDenied.*had no credentials; AWS's provider has no credentials for this machine/;
    await rejects(backupLocation(account.url).list(), { code, message });
    const file = fileWith("");
    Object.assign(process.env, { AWS_PROFILE: "late", AWS_SHARED_CREDENTIALS_FILE: file });
    const place = backupLocation(account.url);
    await rejects(place.list(), /no credentials for AWS_PROFILE/);
    account.valid.add("LATE");
    fileWith(profile("late", "LATE"), file);
    await place.list();
  }));

test("a right that a role lacks is refused at once, without a look-up", () =>
  withAccount(async (account) => {
    Object.assign(process.env, container(account));
    account.denied = "delete";
    await rejects(backupLocation(account.url).remove("a"), /AccessDenied: no; check the credentials/);
    assert.equal([account.signers, account.issued], [["ROLE1"], 1]);
  }));

test("a look-up that gets no answer ends, and does not hold up the next", () =>
  withAccount(async (account) => {
    Object.assign(process.env, ROLES["a web identity"]?.(account));
    const deadlines = new Set<() => void>();
    const after: Timers["after"] = (delayMs, callback) => {
      if (delayMs === LOOKUP_MS) deadlines.add(callback);
      else assert.is(delayMs, SILENCE_MS);
      return () => deadlines.delete(callback);
    };
    account.onSilence = () => {
      for (const pass of deadlines) pass();
    };
    const location = parseLocation(account.url) as S3Location;
    const storage = new S3Storage(location, { timers: { after }, usesProvider: true });
    await rejects(storage.list(), /for AWS_WEB_IDENTITY_TOKEN_FILE: it has timed out/);
    account.onSilence = undefined;
    await storage.list();
    assert.is(deadlines.size, 0);
  }));

test.run();
