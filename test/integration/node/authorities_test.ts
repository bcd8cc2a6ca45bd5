/** Certificates as a company's PKI makes them: signed by an intermediate authority, with commas in names. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../src/client/index.js";
import { askHttp, commonNames } from "../../../src/rpc/tls/index.js";
import { clientTls, type IssuedFiles } from "../../support/certificates.js";
import { ANY_PORTS, Rutile } from "../../support/process/rutile.js";
import { hasProgram, requires } from "../../support/requires.js";
import { tmpDir } from "../../support/tmp.js";

const dir = tmpDir("authorities");
const pem = (file: string): string => join(dir, `${file}.pem`);

/** Makes `file`.pem and its key. Without `signer` it signs itself. */
function issue(file: string, name: string, isAuthority: boolean, signer?: string): IssuedFiles {
  const extensions = isAuthority
    ? ["basicConstraints=critical,CA:TRUE"]
    : ["basicConstraints=CA:FALSE", "subjectAltName=IP:127.0.0.1"];
  const args = [
    ..."req -x509 -utf8 -days 30 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256".split(" "),
    ...["-subj", `/O=Acme/CN=${name}`, "-out", pem(file), "-keyout", pem(`${file}-key`)],
    ...extensions.flatMap((extension) => ["-addext", extension]),
    ...(signer === undefined ? [] : ["-CA", pem(signer), "-CAkey", pem(`${signer}-key`)]),
  ];
  execFileSync("openssl", args, { stdio: "ignore" });
  return { ca: pem("middle"), cert: pem(file), key: pem(`${file}-key`) };
}

if (requires("openssl", () => hasProgram("openssl"))) {
  issue("root", "Root", true);
  issue("middle", "Databases", true, "root");
  issue("sibling", "Printers", true, "root");

  test("a common name is read as it is, whatever signs it has", () => {
    const { cert } = issue("signs", '#Müller, "A" \\+ B; <C>', false, "middle");
    assert.equal(commonNames(readFileSync(cert, "utf8")), ['#Müller, "A" + B; <C>']);
  });

  test("an intermediate authority alone is enough, and vouches only for what it has signed", async () => {
    const server = issue("server", "Acme, Inc. store", false, "middle");
    const app = issue("app", "Acme, Inc. app", false, "middle");
    const env = {
      RUTILE_SECURITY_CA_PATH: server.ca,
      RUTILE_SECURITY_CERT_PATH: server.cert,
      RUTILE_SECURITY_KEY_PATH: server.key,
      RUTILE_SECURITY_CERT_ALLOWED_CN: '["Acme, Inc. store", "Acme, Inc. app"]',
      RUTILE_SECURITY_ACCESS_RULES: '[{ name = "Acme, Inc. app", prefix = "a", allow = "write" }]',
    };
    const rutile = new Rutile(["start", "--memory", ...ANY_PORTS], { env });
    try {
      // The store has joined, so PD has recognized the members' name.
      const pd = (await rutile.ready()).pd as string;
      const client = await connect({ pdEndpoints: [pd], tls: app, connectTimeoutMs: 60_000 });
      await client.put("a", "v");
      assert.is(await client.text.get("a"), "v");
      await client.close();

      const printer = issue("printer", "Acme, Inc. app", false, "sibling");
      const chain = ["printer", "sibling", "root"].map((file) => readFileSync(pem(file), "utf8"));
      writeFileSync(printer.cert, chain.join(""));
      const ask = (files: IssuedFiles): Promise<string> =>
        askHttp(pd, "/live", {}, clientTls(files)).then(() => "served", String);
      assert.is(await ask(app), "served");
      assert.is.not(await ask(printer), "served");
      assert.match(await ask({ ...app, ca: pem("sibling") }), "not in the given CA file");
    } finally {
      await rutile.kill();
    }
  });
}

test.run();
