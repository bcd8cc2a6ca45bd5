/**
 * The command lines of the manual: each exists with its flags, and those with answers get them. Numbers
 * and the width of columns may differ.
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { registerCert } from "../../../src/cli/cert.js";
import { registerCtl } from "../../../src/cli/ctl/command.js";
import { registerPd } from "../../../src/cli/pd.js";
import { registerSecret } from "../../../src/cli/secret.js";
import { registerStart } from "../../../src/cli/start.js";
import { registerStore } from "../../../src/cli/store.js";
import { registerUp } from "../../../src/cli/up.js";
import { connect } from "../../../src/client/index.js";
import { runCtl } from "../../support/client/ctl.js";
import { blocksOf, PAGES } from "../../support/docs/pages.js";
import { eventually } from "../../support/eventually.js";
import { startRutile } from "../../support/process/rutile_process.js";
import { ROOT } from "../../tidy/sources.js";

const test = suite("commands of the manual");

const program = new Command("rutile");
for (const register of [registerCert, registerSecret, registerStart, registerUp, registerPd, registerStore])
  register(program);
registerCtl(program);

/** Returns what is wrong with the words after `rutile`, undefined = nothing. */
function problemOf(words: readonly string[]): string | undefined {
  let command = program;
  for (let i = 0; i < words.length; i++) {
    const word = words[i] as string;
    if (word.startsWith("--")) {
      const option = optionOf(command, word);
      if (option === undefined) return `${command.name()} has no ${word}`;
      if (option.required) i++;
    } else if (command.commands.length > 0) {
      const byDefault: unknown = Reflect.get(command, "_defaultCommandName");
      const { commands } = command;
      const named = (name: unknown) => commands.find((child) => child.name() === name);
      const next = named(word) ?? named(byDefault);
      const takesArguments = command.registeredArguments.length > 0;
      if (next === undefined && !takesArguments) return `${command.name()} has no command ${word}`;
      command = next ?? command;
    }
  }
  return undefined;
}

function optionOf(command: Command, flag: string): { readonly required: boolean } | undefined {
  if (flag === "--help") return { required: false };
  const own = command.options.find(({ long, short }) => long === flag || short === flag);
  return own ?? (command.parent === null ? undefined : optionOf(command.parent, flag));
}

test("each command line exists, with its flags", () => {
  const problems: string[] = [];
  let count = 0;
  for (const page of PAGES) {
    const text = readFileSync(join(ROOT, page), "utf8");
    for (const [, line = ""] of text.matchAll(/(?:`|^|\$ |&& )rutile ([a-z-][^`\n|&>#;]*)/gm)) {
      count++;
      const problem = problemOf(line.trim().split(/\s+/));
      if (problem !== undefined) problems.push(`${page}: rutile ${line}: ${problem}`);
    }
  }
  assert.is(problems.join("\n"), "");
  assert.ok(count > 40, `${count} command lines`);
});

/** Returns a text without what differs from run to run. */
function shapeOf(text: string): string {
  const lines = text.trimEnd().split("\n");
  return lines.map((line) => line.replace(/\d+/g, "0").replace(/ +/g, " ").trimEnd()).join("\n");
}

/** Runs the commands of a page's console blocks and compares their answers. */
async function assertAnswers(page: string, pd: string): Promise<void> {
  const blocks = blocksOf(page, "console");
  assert.ok(blocks.length > 0, page);
  for (const { text } of blocks) {
    for (const part of text.split(/^\$ rutile ctl /m).slice(1)) {
      const [line = "", ...answer] = part.split("\n");
      const { out, error } = await runCtl("--pd", pd, ...line.split(" "));
      assert.is(error, "", line);
      assert.is(shapeOf(out), shapeOf(answer.join("\n")), line);
    }
  }
}

test("getting started: a new server answers as the page says", async () => {
  const node = await startRutile();
  try {
    await assertAnswers("docs/guide/getting-started.md", node.ready.pd);
  } finally {
    await node.stop();
  }
});

test("monitoring: transactions and a lock look as the page says", async () => {
  const node = await startRutile({ config: 'resolved-ts.advance-ts-interval = "100ms"\n' });
  const client = await connect({ pdEndpoints: [node.ready.pd] });
  try {
    for (const value of ["100", "70"]) {
      await client.transaction((txn) => txn.put("account/alice", value));
    }
    await eventually("a resolved timestamp", async () => {
      const { out } = await runCtl("--pd", node.ready.pd, "--json", "txn");
      return out.includes('"resolved_ts"');
    });
    const holder = await client.begin({ pessimistic: true });
    await holder.lockKeys(["account/bob"]);
    await assertAnswers("docs/operate/monitoring.md", node.ready.pd);
    await holder.rollback();
  } finally {
    await client.close();
    await node.stop();
  }
});

test.run();
