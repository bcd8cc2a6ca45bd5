/** Which of a program's Node options reach our threads and processes. */
import { execFileSync } from "node:child_process";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { nodeOptionsText, ownNodeOptions } from "../../../../src/base/os/index.js";

const passedOn = (env: NodeJS.ProcessEnv, ...execArgv: string[]): string =>
  nodeOptionsText(ownNodeOptions({ env, execArgv }));

test("preloads go in each spelling, and other options stay", () => {
  for (const preload of [
    "-r a",
    "--require=a",
    '--require  "a -b\\" c"',
    '"--import" a',
    '--import="a --b"',
    "--loader a",
    "--experimental_loader=a",
    "-r my.pnp.cjs",
    "--input-type module",
  ]) {
    const NODE_OPTIONS = `-C dev ${preload} --no-warnings`;
    assert.is(passedOn({ NODE_OPTIONS }), "-C dev --no-warnings", preload);
  }
});

test("Plug'n'Play stays, also from the command line, and RUTILE_NODE_OPTIONS is added", () => {
  const NODE_OPTIONS = '--require "C:\\\\a b\\\\.pnp.cjs" --loader=file:///a/.pnp.loader.mjs';
  assert.is(passedOn({ NODE_OPTIONS }), NODE_OPTIONS);
  assert.is(passedOn({}, "-r", "a", "-r", "/a b/.pnp.cjs", "--inspect"), '-r "/a b/.pnp.cjs"');
  assert.is(passedOn({ NODE_OPTIONS: "-r a", RUTILE_NODE_OPTIONS: "-r b" }), "-r b");
});

test("Node reads a value as it was given", () => {
  const env = { NODE_OPTIONS: passedOn({ NODE_OPTIONS: '--title=a\\b" \\"c"' }) };
  assert.is(`${execFileSync(process.execPath, ["-p", "process.title"], { env })}`, 'a\\b "c\n');
});

test.run();
