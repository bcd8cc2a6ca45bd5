/** The flags that name PDs: a port may be left out, as for open(), and a repeated flag adds up. */
import { Command } from "commander";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { loadConfig } from "../../../src/base/config/index.js";
import { urlOf } from "../../../src/cli/ctl/arguments.js";
import { registerCtl } from "../../../src/cli/ctl/command.js";
import { addFlags, keyFlagValues } from "../../../src/cli/flags.js";
import { parseTarget } from "../../../src/client/options/target.js";

test("--pd adds the port where it is missing", () => {
  assert.equal(urlOf("10.0.0.1, http://pd/,https://pd.example.com,[::1],pd:1").addresses, [
    "10.0.0.1:2379",
    "pd:2379",
    "https://pd.example.com:2379",
    "[::1]:2379",
    "pd:1",
  ]);
  for (const wrong of ["", "2379", "pd:", "pd:x", "pd:70000", "pd/shop", "https://"])
    assert.throws(() => urlOf(wrong), /Expected HOST/, wrong);
});

test("a target of open() does so too", () => {
  assert.equal(parseTarget("rutile://10.0.0.1,10.0.0.2").pdEndpoints, ["10.0.0.1:2379", "10.0.0.2:2379"]);
});

test("a second --pd adds to the first, and neither to the default", () => {
  const program = new Command();
  registerCtl(program);
  const ctl = program.commands[0] as Command;
  ctl.parseOptions(["--pd", "a", "--pd-endpoints", "b,A"]);
  assert.equal(ctl.opts().pdEndpoints, ["a:2379", "b:2379"]);
});

test("--pd takes the keys that a program's URL chooses, unless a flag chooses others", () => {
  const chosen = (...args: string[]) => {
    const program = new Command();
    registerCtl(program);
    const ctl = program.commands[0] as Command;
    ctl.parseOptions(args);
    return [ctl.opts().keyspace, ctl.opts().cf];
  };
  assert.equal(chosen("--pd", "rutile://a/shop?timeoutMs=5"), ["shop", ""]);
  assert.equal(chosen("--pd", "rutile://a?keyspace=shop&cf=lock"), ["shop", "lock"]);
  assert.equal(chosen("--keyspace", "mine", "--pd", "rutile://a/shop"), ["mine", ""]);
  assert.throws(() => urlOf("rutile://a?keyspac=shop"), /no option "keyspac"/);
});

function configured(role: "pd" | "start" | "store", flag: string, key: string, texts: readonly string[]): unknown {
  const command = new Command().exitOverride().configureOutput({ writeErr: () => {} });
  addFlags(command, role);
  command.parseOptions(texts.flatMap((text) => [flag, text]));
  const loaded = loadConfig(role, undefined, keyFlagValues(command, role));
  return loaded.ok && Reflect.get(loaded.config.values, key);
}

test("a second --etcd-endpoints adds to the first, and an empty one names no etcd", () => {
  const read = (...texts: string[]) => configured("pd", "--etcd-endpoints", "etcd.endpoints", texts);
  assert.equal(read("a:1", "b:1,c:1"), ["a:1", "b:1", "c:1"]);
  assert.equal(read(""), []);
});

for (const [role, flag, key] of [
  ["start", "--join", "join"],
  ["pd", "--join", "join"],
  ["store", "--pd-endpoints", "pd.endpoints"],
] as const) {
  test(`${role} ${flag} adds up, and is refused if it is empty`, () => {
    const read = (...texts: string[]) => configured(role, flag, key, texts);
    assert.equal(read("a", "b:1,a"), ["a:2379", "b:1"]);
    for (const empty of ["", " \r"]) assert.throws(() => read(empty), /The value is empty/);
    // The second is what a shell makes of an empty variable without quotes.
    for (const wrong of ['""', "--memory"]) assert.is(read(wrong), false, wrong);
  });
}

test.run();
