/** Every command that a message or a help text prints is one that the program takes. */
import { CommanderError } from "commander";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { createProgram } from "../../src/cli/program.js";
import { COMMENT_OR_STRING, filesBelow, textOf } from "./sources.js";

const START = /\brutile (?=ctl|start|up|pd|store|cert)/;
/** Where a command ends, and its sentence or its shell line goes on. */
const END =
  /[`;|&<>\n)]| {2}|[.,:](?: |$)| (?:and|first|for|grows|has|is|makes|needs|on|or|runs|shows|tells|with|without)\b/;
/** Outside of backticks and examples, a sentence may name a command or a flag without its arguments. */
const INCOMPLETE = /missing|commander\.help/i;
const FILLED_IN = "1";
const SAMPLES: Record<string, string> = { ADDRESS: "127.0.0.1", STORES: "127.0.0.1:20160", UTC: "UTC" };

/** Returns the strings of a file, with their expressions filled in. */
function stringsOf(path: string): string[] {
  return (textOf(path).match(COMMENT_OR_STRING) ?? [])
    .filter((found) => !found.startsWith("/"))
    .map((found) =>
      found
        .slice(1, -1)
        .replace(/\$\{[^}]*\}?/g, FILLED_IN)
        .replaceAll("\\n", "\n")
        .replaceAll("\\", ""),
    );
}

/** Returns why a command exits 2 before it does anything. */
async function refusalOf(line: string, isWhole = true): Promise<string | undefined> {
  const words = (line.match(/'[^']*'|\S+/g) ?? []).map((word) =>
    /^[A-Z]+$/.test(word) ? (SAMPLES[word] ?? FILLED_IN) : word.replaceAll("'", ""),
  );
  const program = await createProgram(words);
  for (let level = [program]; level.length > 0; level = level.flatMap((it) => it.commands))
    for (const command of level) command.configureOutput({ writeOut() {}, writeErr() {} });
  const parsed = new Error("it would run");
  program.hook("preAction", () => Promise.reject(parsed));
  const error: unknown = await program.parseAsync(words, { from: "user" }).catch((it) => it);
  if (error === parsed || (!isWhole && error instanceof CommanderError && INCOMPLETE.test(error.code)))
    return undefined;
  return String(error);
}

test("wrong commands are noticed", async () => {
  for (const line of ["ctl operator show", "ctl config set max-replicas 3", "start --jion 1"])
    assert.ok(await refusalOf(line), line);
});

test("every printed command parses", async () => {
  const lines = filesBelow("src", ".ts")
    .filter((path) => START.test(textOf(path)))
    .flatMap(stringsOf)
    .map((text) => text.split(START))
    .flatMap((parts) =>
      parts.slice(1).map((rest, at) => ({
        line: rest.split(END)[0] as string,
        isWhole: /(`| {2})$/.test(`${parts[at]}`),
      })),
    );
  assert.ok(lines.length > 100, `${lines.length} commands`);
  const refusals = [];
  for (const { isWhole, line } of lines) {
    const refusal = await refusalOf(line, isWhole);
    // unfinished_test.ts runs the commands whose name is filled in.
    if (refusal?.includes(`unknown command '${FILLED_IN}'`) === false) refusals.push(`${line}: ${refusal}`);
  }
  assert.equal(refusals, []);
});

test.run();
