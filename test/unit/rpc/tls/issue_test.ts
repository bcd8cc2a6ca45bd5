/** Certificates that this program writes, as Node and openssl read them. */
import { execFileSync } from "node:child_process";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { issueAuthority, issueCertificate } from "../../../../src/rpc/tls/index.js";
import { hasProgram, requires } from "../../../support/requires.js";
import { tmpDir } from "../../../support/tmp.js";

const FROM = new Date("2026-01-02T03:04:05Z");
const UNTIL = new Date("2051-01-02T03:04:05Z");
const HOSTS = ["localhost", "tikv-1.example.com", "127.0.0.1", "::1", "fe80::1:2", "::ffff:10.0.0.1"];

const authority = issueAuthority({ name: "Test CA", from: FROM, until: UNTIL });
const server = issueCertificate(authority, {
  name: "server",
  hosts: HOSTS,
  from: FROM,
  until: UNTIL,
});

test("node reads what was asked for", () => {
  const [ca, own] = [new X509Certificate(authority.cert), new X509Certificate(server.cert)];
  assert.is(own.subject, "CN=server");
  assert.is(own.issuer, "CN=Test CA");
  assert.is(ca.ca, true);
  assert.is(own.ca, false);
  assert.is(own.validFrom, "Jan  2 03:04:05 2026 GMT");
  assert.is(own.validTo, "Jan  2 03:04:05 2051 GMT");
  assert.is(own.verify(ca.publicKey), true);
  assert.is(own.checkIssued(ca), true);
  assert.is(own.checkPrivateKey(createPrivateKey(server.key)), true);
  for (const host of HOSTS.slice(0, 2)) assert.is(own.checkHost(host), host);
  for (const host of HOSTS.slice(2)) assert.is(own.checkIP(host), host, host);
  assert.is(own.checkHost("example.com"), undefined);
});

test("a renewed certificate keeps its key", () => {
  const options = { name: "server", hosts: HOSTS, from: FROM, until: UNTIL, key: server.key };
  const renewed = issueCertificate(authority, options);
  assert.is(renewed.key, server.key);
  assert.is.not(renewed.cert, server.cert);
});

test("openssl accepts the chain by its strict rules", () => {
  if (!requires("openssl", () => hasProgram("openssl"))) return;
  const dir = tmpDir("issue");
  const [caPath, certPath] = [join(dir, "ca.pem"), join(dir, "server.pem")];
  writeFileSync(caPath, authority.cert);
  writeFileSync(certPath, server.cert);
  const run = (...args: string[]): string => execFileSync("openssl", args, { encoding: "utf8" });
  const strict = ["-x509_strict", "-purpose", "sslserver"];
  const answer = run("verify", ...strict, "-CAfile", caPath, certPath);
  assert.match(answer, /server\.pem: OK/);
  const described = run("x509", "-in", certPath, "-noout", "-text");
  assert.match(described, /prime256v1/);
  // The LibreSSL of macOS has no -verify_hostname.
  assert.match(described, /DNS:localhost\b/);
});

test.run();
