/** Files that are wrong: each message names the option, the file and what to do. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TikvError } from "../../../../src/base/index.js";
import { readPemTexts, type TlsFiles } from "../../../../src/rpc/tls/index.js";
import { TestAuthority } from "../../../support/certificates.js";
import { tmpDir } from "../../../support/tmp.js";

const NAMES = { ca: "ca-path", cert: "cert-path", key: "key-path" };
const authority = new TestAuthority();
const good = authority.issue("server");
const other = authority.issue("other");
const dir = tmpDir("pem");
const cert = readFileSync(good.cert, "utf8");
const key = readFileSync(good.key, "utf8");

function file(name: string, content: string | Uint8Array): string {
  const path = join(dir, name);
  writeFileSync(path, content);
  return path;
}

function problemOf(files: TlsFiles): string {
  try {
    readPemTexts(files, NAMES);
    return "";
  } catch (error) {
    assert.instance(error, TikvError);
    assert.is((error as TikvError).code, "RUTILE:Tls:Files");
    return (error as TikvError).message.replaceAll(`${dir}/`, "");
  }
}

const encrypted = createPrivateKey(key).export({
  type: "pkcs8",
  format: "pem",
  cipher: "aes-256-cbc",
  passphrase: "secret",
}) as string;
mkdirSync(join(dir, "folder"));

const CASES: readonly (readonly [TlsFiles, RegExp])[] = [
  [{ cert: good.cert }, /^cert-path needs key-path: /],
  [{ key: good.key }, /^key-path needs cert-path: /],
  [{ ca: join(dir, "none.pem") }, /^ca-path: none\.pem: there is no such file$/],
  [{ ca: join(dir, "folder") }, /^ca-path: folder: it is a directory$/],
  [{ ca: file("empty.pem", "") }, /^ca-path: empty\.pem: the file is empty$/],
  [{ ca: file("text.pem", "hello") }, /^ca-path: text\.pem: the file is not PEM/],
  [{ ca: file("der.pem", new X509Certificate(cert).raw) }, /^ca-path: der\.pem: the file is binary/],
  [{ ca: good.key }, /^ca-path: .*: expected a certificate, found a private key$/],
  [{ ...good, key: good.cert }, /^key-path: .*: expected a private key, found a certificate/],
  [{ ...good, key: other.key }, /^key-path: .*other-key\.pem: this private key does not belong to cert-path: /],
  [
    { ...good, key: file("locked.pem", encrypted) },
    /^key-path: locked\.pem: the private key is encrypted.*openssl pkey/,
  ],
  [{ ...good, cert: cert.replace(/\n.{20}/, "\nAAAAAAAAAAAAAAAAAAAA") }, /^cert-path: the certificate is damaged/],
  [{ ...good, cert: file("half.pem", cert.slice(0, 300)) }, /^cert-path: half\.pem: expected a certificate/],
];

test("each mistake is named, and no message holds a part of a key", () => {
  for (const [files, expected] of CASES) {
    const problem = problemOf(files);
    assert.match(problem, expected);
    for (const line of key.split("\n").slice(1, -2)) assert.not(problem.includes(line));
  }
});

test("what editors and other systems add does no harm", () => {
  const windows = `\ufeff${cert.replaceAll("\n", "\r\n")}`;
  const notes = `subject=CN = server\n${key}`;
  const wide = Buffer.from(`\ufeff${cert}`, "utf16le");
  const files = { ca: authority.files.cert, cert: file("win.pem", windows), key: notes };
  const texts = readPemTexts(files, NAMES);
  assert.is(texts.cert, cert);
  assert.is(readPemTexts({ ...files, cert: file("wide.pem", wide) }, NAMES).cert, cert);
  assert.is(texts.until?.what === "ca-path" || texts.until?.what === "cert-path", true);
});

test("a chain keeps its order", () => {
  const chain = `${cert}\n${authority.files.cert}`;
  assert.is(readPemTexts({ cert: chain, key }, NAMES).cert, `${cert}${authority.files.cert}`);
});

test.run();
