/**
 * Node's timers fire at once when they are given more than 24.8 days. So only src/base/timers gives them
 * anything but a constant.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { codeOf, filesBelow, textOf } from "./sources.js";

const CALL = /\b(?:setTimeout|setInterval|AbortSignal\.timeout)\s*\(/g;
const CONSTANT = /^(?:[A-Z][A-Z0-9_]*|[0-9_]+)$/;

/** Delays by promises; a turn of the loop has none. */
const PROMISED = /import \{[^}]*set(?:Timeout|Interval)\b[^}]*\} from "node:timers\/promises"/;

/** Returns the last argument of the call whose parenthesis opens before `from`. */
function lastArgument(code: string, from: number): string {
  let depth = 1;
  let start = from;
  let last = "";
  for (let at = from; depth > 0 && at < code.length; at++) {
    const char = code[at] as string;
    if ("([{".includes(char)) depth++;
    else if (")]}".includes(char)) depth--;
    const isEnd = depth === 0 || (depth === 1 && char === ",");
    if (!isEnd) continue;
    last = code.slice(start, at).trim() || last;
    start = at + 1;
  }
  return last;
}

function problemsOf(path: string, code: string): string[] {
  const problems: string[] = [];
  for (const match of code.matchAll(CALL)) {
    const delay = lastArgument(code, match.index + match[0].length);
    const line = code.slice(0, match.index).split("\n").length;
    if (!CONSTANT.test(delay)) problems.push(`${path}:${line}: waits for ${delay}`);
  }
  return problems;
}

test("code that waits for a variable time uses src/base/timers", () => {
  const files = filesBelow("src", ".ts").filter((path) => !path.startsWith("src/base/timers/"));
  assert.is(files.flatMap((path) => problemsOf(path, codeOf(path))).join("\n"), "");
  const promised = files.filter((path) => PROMISED.test(textOf(path)));
  assert.equal(promised, []);
});

test("the rule sees variables, also after a function of several lines", () => {
  const calls = "setTimeout(() => {\n  go(1, 2);\n}, this.options.ms,\n);setTimeout(go, POLL_MS)";
  assert.equal(problemsOf("x.ts", calls), ["x.ts:1: waits for this.options.ms"]);
  assert.ok(problemsOf("timer.ts", codeOf("src/base/timers/timer.ts")).length > 0);
});

test.run();
