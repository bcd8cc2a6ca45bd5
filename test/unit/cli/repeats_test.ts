/** A flag that is given twice is either a list or wrong usage, in every command. */
import { type Command, CommanderError, type Option } from "commander";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { createProgram } from "../../../src/cli/program.js";

const RANGE_COMMANDS = ["scan", "watch", "queue list", "export", "restore", "undo", "locks", "mvcc-scan"];
const LISTS = [
  ...["start --join", "up --labels", "up --etcd-endpoints", "pd --join", "pd --etcd-endpoints"],
  ...["store --pd-endpoints", "cert --client", "ctl --pd-endpoints", "ctl pd recover --lost"],
  "ctl collection create-index --on",
  ...["collection scan", "collection count", "undo", "export"].map((command) => `ctl ${command} --equal`),
  ...RANGE_COMMANDS.map((command) => `ctl ${command} --prefix`),
];

/** For the flags that take no number. */
const VALUES: Readonly<Record<string, string[]>> = {
  "--max-age": ["1m", "2m"],
  "--pd-endpoints": ["a", "b"],
  "--time-zone": ["UTC", "+01:00"],
  "--hosts": ["a", "b"],
};

const commandsOf = (command: Command): Command[] => [command, ...command.commands.flatMap(commandsOf)];
const pathOf = (command: Command): string[] => (command.parent ? [...pathOf(command.parent), command.name()] : []);

/** Returns the flags with which the command would run, or what it says instead. */
async function parsed(words: readonly string[]): Promise<Record<string, unknown> | string> {
  const program = await createProgram(words);
  let outcome: Record<string, unknown> | string = "";
  for (const command of commandsOf(program)) {
    command.configureOutput({ writeOut() {}, writeErr: (text) => (outcome += text) });
    if (command.commands.length > 0) continue;
    command.action(() => {
      outcome = command.optsWithGlobals();
    });
  }
  await program.parseAsync(words, { from: "user" }).catch((error: unknown) => assert.instance(error, CommanderError));
  return outcome;
}

/** Returns a command line that gives a flag twice, with values that it takes. */
function twice(command: Command, { argChoices, long = "", required }: Option): string[] {
  const given = (value: string): string[] => (required ? [long, argChoices?.[0] ?? value] : [long]);
  const needed = command.registeredArguments.filter((it) => it.required).map((it) => it.argChoices?.[0] ?? "1");
  const leaf = command.name() === "ctl" ? ["stores"] : needed;
  const values = VALUES[long] ?? ["1", "2"];
  return [...pathOf(command), ...leaf, ...values.flatMap(given)];
}

test("each flag of each command is refused the second time, unless it is a list", async () => {
  const lists: string[] = [];
  let refusals = 0;
  // The program's only flag, --version, ends the parsing.
  for (const command of commandsOf(await createProgram(["ctl"])).slice(1)) {
    for (const option of command.options) {
      const words = twice(command, option);
      const outcome = await parsed(words);
      if (typeof outcome === "string") {
        assert.match(
          outcome,
          `rutile: ${option.long} is given twice; specify it only once; see rutile `,
          `${words}: ${outcome}`,
        );
        refusals++;
      } else {
        const values = outcome[option.attributeName()];
        assert.ok(Array.isArray(values) && values.length === 2, `${words}: ${values}`);
        lists.push([...pathOf(command), option.long].join(" "));
      }
    }
  }
  assert.equal(lists.sort(), LISTS.sort());
  assert.ok(refusals > 150, `${refusals} refusals`);
});

test("each spelling and each place of a flag counts, and so does its negation", async () => {
  for (const [line, said] of [
    ["start -L info --log-level=warn", "--log-level is given twice"],
    ["ctl --json get k --json", "--json is given twice"],
    ["ctl queue --limit 1 --limit 2", "--limit is given twice"],
    ["ctl get k --txn --no-txn", "--txn and --no-txn contradict each other"],
    ["ctl --cert c --key a --key b region 5", "--key is given twice"],
    ["ctl --cert c --key a region --key b --key c", "--key is given twice"],
  ] as const)
    assert.match(`${await parsed(line.split(" "))}`, said, line);
});

test("a flag overrides its variable, and the two meanings of --key are no repetition", async () => {
  process.env.RUTILE_ENGINE_BINDING = "auto";
  for (const line of ["ctl --engine-binding rocksdb stores", "ctl --cert c --key a region --key b"])
    assert.type(await parsed(line.split(" ")), "object", line);
  delete process.env.RUTILE_ENGINE_BINDING;
});

test.run();
