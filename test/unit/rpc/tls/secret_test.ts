/** The text of a secret, its authority, and the places where it must not show. */
import { randomBytes, X509Certificate } from "node:crypto";
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { formatProblem, loadConfig, openAddresses, ownHosts } from "../../../../src/base/config/index.js";
import { dataDirOf } from "../../../../src/cli/flags.js";
import { certificateFolderOf, ownSecretPath } from "../../../../src/cli/own_keys.js";
import { connect } from "../../../../src/client/index.js";
import { tlsOptionOf } from "../../../../src/client/internal.js";
import { pathsIn, writeCertificates } from "../../../../src/node/certificate_folder.js";
import { open } from "../../../../src/open/index.js";
import { KeyvRutile } from "../../../../src/open/keyv.js";
import { RutileLevel } from "../../../../src/open/level.js";
import { rutileDriver } from "../../../../src/open/unstorage.js";
import { Certificates, newSecret, readSecrets } from "../../../../src/rpc/tls/index.js";
import { runCtl } from "../../../support/client/ctl.js";
import { ROOT } from "../../../support/interop.js";
import { tmpDir } from "../../../support/tmp.js";

const NAMES = { ca: "ca", cert: "cert", key: "key" };
const [SECRET, OTHER] = [newSecret(), newSecret()];
const HIDDEN = new RegExp(SECRET.slice(8, 20), "i");

function fileWith(content: string | Buffer): string {
  const path = join(tmpDir("secret"), "secret");
  writeFileSync(path, content);
  return path;
}

test("a secret fits into a URL, and is new each time", () => {
  assert.is(new URL(`rutile://${SECRET}@a`).username, SECRET);
  assert.is.not(SECRET, OTHER);
});

test("the authority of a stored secret still has its name and key", () => {
  const folder = join(ROOT, "test/fixtures/secret");
  const stored = new X509Certificate(readFileSync(join(folder, "ca.pem")));
  const signed = (source: object) => new X509Certificate(`${new Certificates(source, NAMES).current().texts.cert}`);
  const own = signed({ secretFile: join(folder, "secret") });
  assert.equal([own.checkIssued(stored), own.verify(stored.publicKey)], [true, true]);
  assert.not(signed({ secret: SECRET }).verify(stored.publicKey));
});

test("a stored ~/.config/rutile has the user's secret, and the keys of `up --tls` that a renewal keeps", () => {
  const [home, { env }] = [tmpDir("home"), process];
  const [folder, saved] = [join(home, ".config/rutile"), { HOME: env.HOME, XDG_CONFIG_HOME: env.XDG_CONFIG_HOME }];
  cpSync(join(ROOT, "test/fixtures/user_config"), folder, { recursive: true });
  using _restore = {
    [Symbol.dispose]() {
      for (const [name, value] of Object.entries(saved)) {
        if (value === undefined) delete env[name];
        else env[name] = value;
      }
    },
  };
  Object.assign(env, { HOME: home, XDG_CONFIG_HOME: "" });
  assert.equal(readSecrets({ secretFile: ownSecretPath() }, "F"), [
    readFileSync(join(folder, "secret"), "utf8").trim(),
  ]);

  const dir = certificateFolderOf("/srv/shop/data");
  assert.is(dir, join(folder, "tls-85208f917e736bbe"));
  const certificateIn = (path: string) => new X509Certificate(readFileSync(path));
  const [ca, client] = [certificateIn(join(dir, "ca.pem")), certificateIn(join(dir, "client.pem"))];
  writeCertificates({ dir, hosts: ["localhost"], clients: ["client"], days: 1 });
  const renewed = certificateIn(pathsIn(dir, "client").cert);
  assert.equal([renewed.verify(ca.publicKey), renewed.publicKey.equals(client.publicKey)], [true, true]);
});

test("files as shells and editors save them are read", () => {
  for (const content of [
    `${SECRET}\r\n\r\n`,
    `\ufeff "${SECRET}"`,
    Buffer.from(`\ufeff${SECRET}\r\n`, "utf16le"),
    `\n> rutile@0.7.0 rutile\n> exec node main.js secret\n\n${SECRET}\n`,
    `# since January\n${SECRET}\n${SECRET}`,
  ]) {
    assert.equal(readSecrets({ secretFile: fileWith(content) }, "F"), [SECRET], `${content}`);
  }
  assert.equal(readSecrets({ secret: `${OTHER},${SECRET}` }, "V"), [OTHER, SECRET]);
});

test("any other text is refused, and not quoted", () => {
  const changed = `${SECRET.slice(0, 30)}${SECRET[30] === "a" ? "b" : "a"}${SECRET.slice(31)}`;
  for (const [secret, reason] of [
    ["", /no secret in it/],
    ["hunter2", /could be guessed/],
    [randomBytes(32).toString("base64url"), /could be guessed/],
    [`${SECRET},hunter2`, /could be guessed/],
    [`rutsec_${"a".repeat(48)}`, /wrong character/],
    [SECRET.slice(0, -1), /cut off/],
    [changed, /wrong character/],
  ] as const) {
    const isRight = ({ message }: Error) => reason.test(message) && !HIDDEN.test(message) && !/hunter/.test(message);
    assert.throws(() => readSecrets({ secret }, "V"), isRight, secret);
  }
  assert.throws(() => readSecrets({ secretFile: tmpDir("secret") }, "F"), /not a small regular file/);
});

test("a changed file is followed, a wrong one is not, and a new order keeps the authorities", () => {
  const secretFile = fileWith(`${SECRET}\n${OTHER}`);
  const certificates = new Certificates({ secretFile }, NAMES);
  const before = certificates.current().texts;
  writeFileSync(secretFile, `${OTHER}\n${SECRET}\n`);
  const after = certificates.current().texts;
  assert.equal([after.ca, after.key], [before.ca, before.key]);
  assert.is.not(new X509Certificate(`${after.cert}`).issuer, new X509Certificate(`${before.cert}`).issuer);
  // The clients that a host makes for GC, backups and the dashboard follow the file too.
  assert.is(tlsOptionOf({ certificates, serverName: "" })?.secretFile, secretFile);
  writeFileSync(secretFile, "");
  assert.is(certificates.current().texts, after);
});

test("a secret in the wrong place is refused, and shows nowhere", async () => {
  for (const attempt of [
    () => open(SECRET),
    () => open(`./${SECRET}`),
    () => open(`rutile://${SECRET}`),
    () => open(`rutile:/${SECRET}@127.0.0.1:1`),
    () => open(`https://${SECRET}@127.0.0.1:1`),
    () => open([`rutile://${SECRET}@127.0.0.1:1`]),
    () => open(`rutile://127.0.0.1:1?secret=${SECRET}`),
    () => open(`rutile://${SECRET.slice(0, -2)}@127.0.0.1:1`),
    () => open(`rutile://${SECRET}@127.0.0.1:1`, { tls: { ca: "ca.pem" } }),
    () => open("rutile://127.0.0.1:1", { tls: { secretFile: SECRET } }),
    () => open("rutile://127.0.0.1:1", { tls: { key: SECRET, cert: SECRET } }),
    () => connect({ pdEndpoints: ["127.0.0.1:1", `${SECRET}@127.0.0.1:1`] }),
  ]) {
    const error = await attempt().catch((thrown) => thrown);
    assert.is(error.code, "RUTILE:Client:InvalidArgument", `${attempt}`);
    assert.not.match(inspect(error), HIDDEN, `${attempt}`);
  }
  assert.not(existsSync(SECRET));
  const ran = await runCtl("--secret-file", SECRET, "--pd", "127.0.0.1:1", "stores");
  assert.match(ran.error, "--secret-file: rutsec_…: there is no such file");
  const loaded = loadConfig("start", undefined, [], { RUTILE_JOIN: `rutile://${SECRET}@a` });
  assert.match(loaded.ok ? "" : loaded.problems.map(formatProblem).join(), "rutile://rutsec_…@a");
  assert.not(loadConfig("start", undefined, [], { RUTILE_DATA_DIR: `rutile://${SECRET}@a` }).ok);
  assert.throws(() => dataDirOf(`rutile://${SECRET}@a`), /holds a cluster's secret/);
});

test("a program that logs its adapter shows no secret", async () => {
  // The unknown option keeps Level, which opens at once, from connecting.
  const target = `rutile://${SECRET}@a?unknown`;
  const options = { tls: { secret: SECRET }, config: { "backup.continuous": `s3://b/p?secret-access-key=${SECRET}` } };
  const level = new RutileLevel(target, { client: options });
  for (const adapter of [new KeyvRutile(target, options), level, rutileDriver({ target, ...options })])
    assert.not.match(inspect(adapter, { depth: 9 }), HIDDEN);
  await level.close();
});

function valuesOf(role: "pd" | "start" | "store", variables: Record<string, string>) {
  const loaded = loadConfig(role, undefined, [], variables);
  assert.ok(loaded.ok);
  return loaded.config.values;
}

test("each listener beyond loopback counts as open, unless clients are checked or that is waived", () => {
  for (const [role, name] of [
    ["start", "RUTILE_CLIENT_URLS"],
    ["start", "RUTILE_PEER_URLS"],
    ["pd", "RUTILE_CLIENT_URLS"],
    ["store", "RUTILE_SERVER_ADDR"],
    ["store", "RUTILE_SERVER_STATUS_ADDR"],
  ] as const) {
    const found = (more = {}) => openAddresses(valuesOf(role, { [name]: "10.0.0.1:7", ...more }));
    assert.equal([found(), found({ RUTILE_INSECURE: "0" })], [["10.0.0.1:7"], ["10.0.0.1:7"]], name);
    assert.equal([found({ RUTILE_SECRET: SECRET }), found({ RUTILE_INSECURE: "1" })], [[], []], name);
  }
  const encrypted = { RUTILE_SERVER_HOST: "a", RUTILE_SECURITY_CERT_PATH: "c", RUTILE_SECURITY_KEY_PATH: "k" };
  assert.equal(openAddresses(valuesOf("pd", encrypted)), ["a:2379"]);
  assert.equal(openAddresses(valuesOf("pd", { ...encrypted, RUTILE_SECURITY_CACERT_PATH: "a" })), []);
  assert.equal(openAddresses(valuesOf("start", {})), []);
});

test("a member's certificate has the names under which it is reached", () => {
  const hosts = ownHosts(
    valuesOf("start", {
      RUTILE_SERVER_ADDR: "[fe80::1]:1",
      RUTILE_ADVERTISE_CLIENT_URLS: "http://Bücher.example:2",
      RUTILE_SERVER_ADVERTISE_ADDR: "10.0.0.7:3",
      RUTILE_DASHBOARD_ALLOWED_HOSTS: "db.example",
    }),
  );
  for (const host of ["localhost", "fe80::1", "xn--bcher-kva.example", "10.0.0.7", "db.example"])
    assert.ok(hosts.includes(host), host);
});

test.run();
