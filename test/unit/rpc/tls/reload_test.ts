/**
 * Certificates that change while a process runs: whatever is wrong with the new files, the old ones stay.
 * @alone
 */
import { chmodSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { Certificates } from "../../../../src/rpc/tls/index.js";
import { TestAuthority } from "../../../support/certificates.js";
import { eventually } from "../../../support/eventually.js";
import { LogLines } from "../../../support/log_lines.js";

const test = suite("reload");

const NAMES = { ca: "ca-path", cert: "cert-path", key: "key-path" };
const NOBODY = 65_534;

function fixture() {
  const authority = new TestAuthority();
  const files = authority.issue("server", { until: 30 });
  const logs = new LogLines();
  const certificates = new Certificates(files, NAMES, logs);
  const errors = (): string[] =>
    logs.lines.filter(({ level }) => level === "error").map(({ fields }) => String(fields.reason));
  return { authority, files, certificates, errors, old: certificates.current() };
}

/** Runs `work` while `path` is closed to this process. For root, no attribute of the file changes. */
function whileClosed(path: string, work: () => void): void {
  const isRoot = process.getuid?.() === 0;
  chmodSync(path, isRoot ? 0o700 : 0);
  if (isRoot) process.seteuid?.(NOBODY);
  try {
    work();
  } finally {
    if (isRoot) process.seteuid?.(0);
    else chmodSync(path, 0o700);
  }
}

for (const closed of ["file", "folder"] as const) {
  test(`a ${closed} that could not be read is reported once, and read again later`, async () => {
    const { authority, certificates, errors, files, old } = fixture();
    authority.issue("server");
    chmodSync(authority.dir, 0o755);
    whileClosed(closed === "file" ? files.cert : authority.dir, () => {
      for (let i = 0; i < 3; i++) assert.is(certificates.current(), old);
      assert.throws(() => new Certificates(files, NAMES), /-path: .*this user may not read it/);
    });
    assert.is(errors().length, 1);
    assert.match(errors()[0] as string, "this user may not read it");
    await eventually("the new certificate", () => certificates.current() !== old);
    assert.is(certificates.current().texts.cert, readFileSync(files.cert, "utf8"));
  });
}

test("a file in place of the folder leaves the old certificates", () => {
  const { authority, certificates, errors, old } = fixture();
  renameSync(authority.dir, `${new TestAuthority().dir}/moved`);
  writeFileSync(authority.dir, "");
  assert.is(certificates.current(), old);
  assert.match(errors()[0] as string, "ENOTDIR");
});

test("a file of authorities that ends in the middle of its second one is not used", () => {
  const { authority, certificates, errors, files, old } = fixture();
  writeFileSync(files.ca, new TestAuthority().files.cert + authority.files.cert.slice(0, 200));
  assert.is(certificates.current(), old);
  assert.match(errors()[0] as string, "a certificate is cut off");
});

test("a certificate that has expired or is not valid yet does not replace one that works", () => {
  const { authority, certificates, errors, old } = fixture();
  authority.issue("server", { from: -9, until: -1 });
  assert.is(certificates.current(), old);
  authority.issue("server", { from: 1, hosts: ["another-size"] });
  assert.is(certificates.current(), old);
  assert.match(errors().join("\n"), /has expired on .*\n.*is not valid before/);
  authority.issue("server");
  assert.is.not(certificates.current(), old);
});

test.run();
