/** When a process of a directory counts as ended. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { hasEnded, type ProcessMark } from "../../../src/open/presence.js";

const OWN: ProcessMark = { name: "7@here", boot: "b", scope: "s", started: "70", store: "-" };
/** The second is another user's, whose start is hidden. */
const RUNNING = new Map([
  [7, "70"],
  [8, "-"],
  [9, "90"],
]);

const CASES: readonly (readonly [string, Partial<ProcessMark>, boolean, string?])[] = [
  ["its id is free", { name: "5@here" }, true],
  ["another has its id, as in a restarted container", { name: "7@here", started: "1" }, true],
  ["it runs", { name: "9@here", started: "90" }, false],
  ["it runs, and may not know that its store has failed", { name: "9@here", started: "90", store: "old" }, false],
  ["its id is taken, by whom is hidden", { name: "8@here", started: "80" }, false],
  ["the machine has restarted", { name: "9@here", started: "1", boot: "a" }, true],
  ["it runs, and sees another boot id", { name: "9@here", started: "90", boot: "a" }, false],
  ["a guest in a container with its own boot id", { name: "5@there", scope: "t", boot: "a" }, false],
  ["the owner in a sandbox whose scope looks the same", { name: "5@there", boot: "a", store: "present" }, false],
  ["an owner in a container before a restart", { name: "5@there", scope: "t", boot: "a", store: "old" }, true],
  ["a guest in another container", { name: "5@there", scope: "t" }, false],
  ["the owner in another container", { name: "5@there", scope: "t", store: "present" }, false],
  ["an earlier owner in another container", { name: "9@there", scope: "t", store: "old" }, true],
  ["the same, while nobody knows the owner", { name: "9@there", scope: "t", store: "old" }, false, "-"],
  ["a client of a server", { name: "5@there", boot: "-", scope: "-", started: "-" }, false],
  ["a name that is no id", { name: "-1@here" }, false],
];

for (const [title, other, expected, store = "present"] of CASES) {
  test(`${title}: ${expected ? "ended" : "living"}`, () => {
    const machine = { startOf: (pid: number) => RUNNING.get(pid), store: () => store };
    assert.is(hasEnded({ ...OWN, ...other }, OWN, machine), expected);
  });
}

test.run();
