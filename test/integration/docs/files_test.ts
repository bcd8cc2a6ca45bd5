/** The configuration files and units of the manual: files are valid, and their paths fit together. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { newSecretFile } from "../../support/certificates.js";
import { blocksOf, PAGES } from "../../support/docs/pages.js";
import { runRutile } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";
import { ROOT, textOf } from "../../tidy/sources.js";

const test = suite("files of the manual");

/** Returns the command that reads a file, by the name in its first line. */
function roleOf(text: string): string {
  const name = /^# (?:\S*\/)?([\w-]+)\.toml$/m.exec(text)?.[1];
  assert.ok(name !== undefined, "a file begins with its name");
  if (name === "pd") return "pd";
  return name?.startsWith("store") ? "store" : "start";
}

const secretFile = newSecretFile();

/** Also asserts that no port would be open to strangers, which --config-check refuses. */
async function assertValid(args: readonly string[]): Promise<void> {
  const checked = await runRutile([...args, "--config-check"]);
  assert.equal(checked, { code: 0, stdout: "rutile: the configuration is valid\n", stderr: "" }, args.join(" "));
}

test("each command that starts a member on the network is valid", async () => {
  const text = PAGES.flatMap((page) => blocksOf(page, "sh").map(({ text }) => text.replaceAll("\\\n", ""))).join("");
  // The lines for the second and the third host differ only in addresses.
  const lines = text.match(/^rutile (start|pd|store) .*--(host|addr|client-urls) \S*10\.0\.0\.1\b.*/gm) ?? [];
  assert.ok(lines.length > 5);
  for (const line of new Set(lines.filter((it) => !it.includes("--config ")))) {
    await assertValid(
      line
        .split(/ +/)
        .slice(1)
        .map((word) => (word === "secret" ? secretFile : word)),
    );
  }
});

for (const { line, page, text } of PAGES.flatMap((page) => blocksOf(page, "toml"))) {
  // test/interop/tidb/page_test.ts gives this file to TiDB.
  if (text.startsWith("# tidb.toml")) continue;
  test(`${page}:${line} is valid`, async () => {
    const file = join(tmpDir("files"), "rutile.toml");
    writeFileSync(file, text.replace("/etc/rutile/secret", secretFile));
    // Rules need TLS, which the manual gives by this flag if the file has no authority.
    const certs = /access-rules/.test(text) && !/ca-path/.test(text) ? ["--certs", "certs"] : [];
    await assertValid([roleOf(text), "--config", file, ...certs]);
  });
}

test("the units run the commands with the files that are shown", () => {
  const { bin } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
    bin: { rutile: string };
  };
  const files = blocksOf("docs/operate/cluster.md", "toml").map(({ text }) => text);
  for (const [name, role, member] of [
    ["rutile-pd", "pd", "pd"],
    ["rutile-store@", "store", "store-%i"],
  ] as const) {
    const unit = readFileSync(join(ROOT, `docs/deploy/${name}.service`), "utf8").split("\n");
    for (const line of [
      `ExecStart=/usr/bin/node /opt/rutile/${bin.rutile} ${role} --config /etc/rutile/${member}.toml`,
      `StateDirectory=rutile/${member}`,
      ...["User=rutile", "TimeoutStopSec=30", "Restart=on-failure", "ProtectSystem=strict"],
    ]) {
      assert.ok(unit.includes(line), `${name}: ${line}`);
    }
    const first = member.replace("%i", "1");
    const file = files.find((text) => text.startsWith(`# /etc/rutile/${first}.toml\n`));
    assert.match(file ?? "", `data-dir = "/var/lib/rutile/${first}"`, "the unit may write there");
  }
});

test("the unit of a host has all settings of a store's, and leaves etcd to Rutile at a stop", () => {
  const settings = (name: string): string[] =>
    textOf(`docs/deploy/${name}.service`).match(/^(?!Description|ExecStart)\w+=.*/gm) ?? [];
  const ofStore = settings("rutile-store@").map((line) => line.replace("store-%i", "data"));
  const own = ["EnvironmentFile=/etc/rutile/host.env", "KillMode=mixed"];
  assert.equal(settings("rutile").sort(), [...ofStore, ...own].sort());
});

test.run();
