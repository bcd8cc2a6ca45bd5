/**
 * No handler of errors in src swallows a failed assertion. A handler passes if it throws or hands on the error
 * itself, if it guards only calls of Node and of libraries, or if a comment "Assertions: …" says what becomes
 * of one. The rule reads text, so it trusts the names of functions: see TAKERS in handlers.ts.
 *
 * A handler that ignores, retries or translates errors calls `rethrowAssertion` first, or is
 * `.catch(rethrowAssertion)`, `.catch(fallbackTo(value))` or `.catch(reportedElsewhere)`. Where a throw would leave
 * latches held or callers waiting, a server calls `raiseAssertion`, which stops it; a client's background work calls
 * `logAssertion`.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { swallowingLines } from "./handlers.js";
import { filesBelow, textOf } from "./sources.js";

/** It runs in a browser, and cannot import src/base. */
const PAGE = "src/pd/dashboard/web/";

test("no handler swallows a failed assertion", () => {
  const problems = filesBelow("src", ".ts")
    .filter((path) => !path.startsWith(PAGE))
    .flatMap((path) => swallowingLines(textOf(path)).map((line) => `${path}:${line}`));
  assert.is(problems.join("\n"), "", "call rethrowAssertion first (src/base/assert.ts)");
});

const IMPORTS = 'import { stat } from "node:fs/promises"; import { work } from "./work.js";\n';
const caught = (handler: string): string => `try { work(); } catch (error) { ${handler} }`;

test("the rule finds handlers that ignore, retry or translate", () => {
  const swallowing = [
    "try { work(); } catch {}",
    "try { JSON.parse(work()); } catch { return undefined; }",
    "try { await pending; JSON.parse(text); } catch {}",
    caught('log.warn("failed", {}, error);'),
    caught('log.error("failed", {}, error);'),
    caught("throw new ToolError(errorMessage(error));"),
    caught("if (isStopped) return; throw error;"),
    caught("if (isStopped) return; rethrowAssertion(error);"),
    caught("if (isBusy(error)) throw error;"),
    caught("if (error instanceof Error) return; throw error;"),
    caught("if (!(error instanceof TikvError) && isLast) throw error;"),
    caught("if (isBusy(error) || isStopped) return; throw error;"),
    caught("// rethrowAssertion(error);\n"),
    "work().catch(() => {});",
    "work().catch(ignore);",
    "pending.catch((error: unknown) => err(errorMessage(error)));",
    "stat(path).then(work).catch(() => 0);",
    "work().then((a, b) => use(a, b), () => undefined);",
    "await Promise.allSettled(all);",
    "await Promise.any(all);",
    'const quote = /["(]/; work().catch(() => {}); const other = "";',
  ];
  for (const text of swallowing) assert.equal(swallowingLines(IMPORTS + text), [2], text);
});

test("the rule accepts handlers that let an assertion out, or cannot meet one", () => {
  const safe = [
    caught("rethrowAssertion(error); return undefined;"),
    caught("close(); throw error;"),
    caught("if (!(error instanceof TikvError) || isLast) throw error; return 0;"),
    caught("if (error instanceof TikvError && isLast) return; throw error;"),
    caught('const isGone = error.code === "ENOENT"; if (isGone) return; throw error;'),
    caught('throw new TikvError(code, "failed", { cause: error });'),
    caught("task.reject(error);"),
    caught("// Assertions: the caller gets INTERNAL.\nrespond(internal());"),
    "try { return JSON.parse(text); } catch { return undefined; }",
    "await stat(path).catch(() => undefined);",
    "work().catch(rethrowAssertion);",
    "work().catch(fallbackTo(0));",
    "work().then(resolve, reject);",
    "work().then((a, b) => use(a, b));",
    "// Assertions: each has its own caller.\nawait Promise.allSettled(all);",
  ];
  for (const text of safe) assert.equal(swallowingLines(IMPORTS + text), [], text);
});

test.run();
