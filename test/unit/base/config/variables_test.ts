/** Keys that environment variables set. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import {
  type Field,
  type FlagValue,
  formatProblem,
  type Loaded,
  loadConfig,
  type Role,
  START_FIELDS,
  startDirs,
  type Variables,
  validate,
  withoutKeyVariables,
} from "../../../../src/base/config/index.js";
import { readVariables, variableOf } from "../../../../src/base/config/variables.js";
import { tmpDir } from "../../../support/tmp.js";

const test = suite("variables");

function load<R extends Role>(role: R, variables: Variables, toml = "", flags: readonly FlagValue[] = []): Loaded<R> {
  const file = join(tmpDir("variables"), "rutile.toml");
  writeFileSync(file, toml);
  const loaded = loadConfig(role, file, flags, variables);
  if (!loaded.ok) throw new Error(loaded.problems.map(formatProblem).join("\n"));
  return loaded.config;
}

test("every key has a variable of its own, which takes its value with quotes and without", () => {
  const fields = Object.entries<Field<unknown>>(START_FIELDS);
  assert.is(new Set(fields.map(([key]) => variableOf(key))).size, fields.length);
  for (const [key, field] of fields) {
    const toml = field.format(field.defaultValue);
    for (const text of [toml, toml.replace(/^"(.+)"$/, "$1")]) {
      const { values } = readVariables({ [key]: field }, { [variableOf(key)]: text });
      const checked = validate({ [key]: field }, { flags: values });
      assert.equal([...checked.given], [key], `${key}=${text}`);
      assert.equal(checked.values[key], field.defaultValue, `${key}=${text}`);
    }
  }
});

test("lists, tables and texts that look like other types", () => {
  const { values } = load("start", {
    RUTILE_NAME: "17",
    RUTILE_PD_ENDPOINTS: "[::1]:2379,b:2",
    RUTILE_REPLICATION_LOCATION_LABELS: '["zone", "host"]',
    RUTILE_SERVER_LABELS: "zone=z1,host=h1",
    RUTILE_SERVER_STATUS_ADDR: '""',
    RUTILE_STORAGE_RESERVE_SPACE: "1024",
    RUTILE_LOG_LEVEL: "",
  });
  assert.is(values.name, "17");
  assert.equal(values["pd.endpoints"], ["[::1]:2379", "b:2"]);
  assert.equal(values["replication.location-labels"], ["zone", "host"]);
  assert.equal(values["server.labels"], { zone: "z1", host: "h1" });
  assert.is(values["server.status-addr"], "");
  assert.is(values["storage.reserve-space"], 1024);
  assert.is(values["log.level"], "info");
});

test("a variable wins over the file, and a flag over both", () => {
  const [file, variables] = ['log.level = "debug"', { RUTILE_LOG_LEVEL: "warn" }];
  assert.is(load("pd", variables, file).values["log.level"], "warn");
  const flags = [{ flag: "--log-level", key: "log.level", value: "error" }];
  assert.is(load("pd", variables, file, flags).values["log.level"], "error");
});

test("a wrong value names its variable, and never shows a private key", () => {
  const loaded = loadConfig("pd", undefined, [], {
    RUTILE_LEASE: "3\nname = 1",
    RUTILE_GC_ENABLE: "yes",
    RUTILE_SECURITY_KEY_PATH: "-----BEGIN PRIVATE KEY-----\nMIGH",
  });
  assert.equal(loaded.ok ? [] : loaded.problems.map((one) => formatProblem(one).split(",")[0]), [
    'RUTILE_LEASE: lease: given "3\\nname = 1"',
    'RUTILE_GC_ENABLE: gc.enable: given "yes"',
    "RUTILE_SECURITY_KEY_PATH: security.key-path: invalid value",
  ]);
});

test("a name that was meant as a key gets a warning; those of other programs do not", () => {
  const warned = (...names: string[]): string[] =>
    load("pd", Object.fromEntries(names.map((name) => [name, "1"]))).warnings.map(formatProblem);
  assert.equal(warned("RUTILE_LOG_LEVL", "RUTILE_API_VERSION", "RUTILE_SECURITY_CA_PATH"), [
    "RUTILE_LOG_LEVL: matches no setting; did you mean RUTILE_LOG_LEVEL?",
    "RUTILE_API_VERSION: matches no setting; did you mean RUTILE_STORAGE_API_VERSION?",
    "RUTILE_SECURITY_CA_PATH: security.ca-path is used by another command, not by this one",
  ]);
  assert.match(warned("RUTILE_RAFTSTORE_PREVOTE")[0] ?? "", "that Rutile does not use");
  assert.match(warned("RUTILE_STORAGE_X")[0] ?? "", "matches no setting");
  const kubernetes = ["PORT", "PD_SERVICE_HOST", "PD_PORT_2379_TCP_ADDR"];
  const tests = ["ENGINE", "BASE", "BASE_LOADS", "GO_INLINE", "REQUIRE_ALL", "RAFT_VECTORS"];
  const tools = ["TEST_TITLE", "TEST_WORKER", "BENCH_MODE", "BENCH_BINDING", "BENCH_PROFILE"];
  const others = [...kubernetes, ...tests, ...tools, "TIKV_BACKUPS", "URL", "SERVER_ADDR"];
  assert.equal(warned(...others.map((name) => `RUTILE_${name}`)), []);
});

test("a misspelt variable of a backup or of security is refused", () => {
  assert.throws(() => load("start", { RUTILE_BACKUP_CONTINOUS: "/b" }), /did you mean RUTILE_BACKUP_CONTINUOUS\?/);
  assert.throws(() => load("store", { RUTILE_SECURITY_ACCES_RULES: "[]" }), /RUTILE_SECURITY_ACCESS_RULES/);
  assert.throws(() => load("start", { RUTILE_SECRETS: "s" }), /did you mean RUTILE_SECRET\?/);
  assert.is(load("start", { RUTILE_SECRET_FILE: "s" }).values["security.secret-file"], "s");
  assert.is(load("start", { RUTILE_BACKUP_DIR: "/b", RUTILE_RETENTION: "1" }).warnings.length, 2);
});

test("RUTILE_DATA_DIR is --data-dir for each command", () => {
  const variables = { RUTILE_DATA_DIR: "/d" };
  assert.is(load("pd", variables).values["data-dir"], "/d");
  assert.is(load("store", variables).values["storage.data-dir"], "/d");
  const dirs = { base: "/d", pd: "/d/pd", store: "/d/store" };
  assert.equal(startDirs(load("start", variables), undefined), dirs);
  const both = load("start", { RUTILE_STORAGE_DATA_DIR: "/s", ...variables });
  assert.equal(startDirs(both, undefined), { base: "/s", pd: "/d/pd", store: "/s" });
});

test("API version 2 turns TTLs on, also over a file that was printed with the defaults", () => {
  const ttl = "storage.enable-ttl";
  const flags = [{ flag: "--api-version", key: "storage.api-version", value: 2n }];
  assert.is(load("store", {}, "storage.api-version = 2").values[ttl], true);
  assert.is(load("store", {}, `${ttl} = false`, flags).values[ttl], true);
  assert.is(load("store", { RUTILE_STORAGE_API_VERSION: "2" }, `${ttl} = false`).values[ttl], true);
  const both = { RUTILE_STORAGE_ENABLE_TTL: "false", RUTILE_STORAGE_API_VERSION: "2" };
  assert.throws(() => load("store", both), /RUTILE_STORAGE_ENABLE_TTL: .* always has TTLs/);
});

test("a child gets all variables but those of keys", () => {
  const others = { PATH: "/bin", RUTILE_ENGINE: "memory" };
  assert.equal(withoutKeyVariables({ RUTILE_SERVER_ADDR: "a:1", ...others }), others);
});

test.run();
