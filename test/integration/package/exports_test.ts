/**
 * The exports of the packed package, as publint, "Are the types wrong?" and TypeScript resolve them.
 * @full
 * @registry
 * @timeout 900
 */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Host, lazy, NODE, Project, tarball } from "../../hosts/project.js";
import { registryPresent } from "../../support/requires.js";
import { ROOT } from "../../tidy/sources.js";

const LINTERS = ["publint@0.3.25", "@arethetypeswrong/cli@0.18.5"];
const PEERS = ["abstract-level@3", "keyv@5", "unstorage@1"];
const TSC: Host = { line: [join(ROOT, "node_modules/.bin/tsc")] };

/** Compiled as both kinds of module. A class with private members is assignable only to itself. */
const PROGRAM = `
import { type Client, ClientError, open } from "rutile";
import { ClientError as SameError } from "rutile/client";
import DefaultKeyv, { KeyvRutile } from "rutile/keyv";
import { RutileLevel } from "rutile/level";
import { Cluster } from "rutile/testing";
import defaultDriver, { rutileDriver } from "rutile/unstorage";
import { createStorage } from "unstorage";
import type * as required from "rutile" with { "resolution-mode": "require" };
import type * as imported from "rutile" with { "resolution-mode": "import" };

export const same = (db: required.Client): imported.Client => db;
export const inferred = async () => [(await open(":memory:")).json, new Cluster({ stores: 1 })];
export const adapters = (db: Client) =>
  [new DefaultKeyv(db), new RutileLevel(db), createStorage({ driver: defaultDriver({ target: db }) })];
// @ts-expect-error: the types have resolved.
export const wrong = () => open(1);
console.log(ClientError === SameError, DefaultKeyv === KeyvRutile, defaultDriver === rutileDriver);
`;

const project = lazy(() => new Project([...LINTERS, ...PEERS]));
const lint = (name: string, ...flags: string[]): Promise<string> =>
  project().run(NODE, `node_modules/.bin/${name}`, tarball(), ...flags);

if (registryPresent()) {
  test("publint has no remark", async () => {
    assert.match(await lint("publint", "--strict"), "All good!");
  });

  test("attw finds no problem in any kind of resolution", async () => {
    assert.match(await lint("attw"), "No problems found");
  });

  test("import and require have the same types and default exports", async () => {
    const files = ["typed.mts", "typed.cts"];
    for (const file of files) project().write(file, PROGRAM);
    // The declarations of unstorage import its optional peers. install_test.ts checks ours.
    const flags = ["--strict", "--declaration", "--skipLibCheck", "--target", "es2023"];
    for (const module of ["preserve", "node16", "nodenext"]) {
      await project().run(TSC, ...flags, "--module", module, ...files);
    }
    const ofCopy = ["--no-experimental-require-module", "typed.cjs"];
    for (const args of [["typed.mjs"], ["typed.cjs"], ofCopy]) {
      assert.is(await project().run(NODE, ...args), "true true true", args.join(" "));
    }
  });
}

test.run();
