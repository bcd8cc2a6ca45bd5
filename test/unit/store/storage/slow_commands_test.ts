/** The newest slow commands are kept, and no more than a few. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { SLOW_COMMANDS_MAX, SlowCommands } from "../../../../src/store/storage/slow_commands.js";
import { FakeClock } from "../../../support/time/fake_clock.js";

interface Shown {
  readonly total: number;
  readonly commands: readonly { readonly command: string; readonly total_ms: number }[];
}

test("the newest come first, the oldest go", () => {
  const slow = new SlowCommands(100, new FakeClock());
  assert.equal(
    [99.9, 100].map((ms) => slow.isSlow(ms)),
    [false, true],
  );
  for (let i = 1; i <= SLOW_COMMANDS_MAX + 5; i++) slow.add({ command: "get", total_ms: i });
  const { commands, total } = slow.toJson() as Shown;
  assert.is(total, SLOW_COMMANDS_MAX + 5);
  assert.is(commands.length, SLOW_COMMANDS_MAX);
  assert.equal([commands[0]?.total_ms, commands.at(-1)?.total_ms], [SLOW_COMMANDS_MAX + 5, 6]);
});

test.run();
