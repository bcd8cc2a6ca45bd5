/** Region errors come from region/errors.ts alone, so that each kind has one text. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { filesBelow, textOf } from "./sources.js";

const HOME = "src/format/region/errors.ts";
/** Kinds that other unions have too: nothing can be said of these by their name. */
const SHARED = new Set(["maxTimestampNotSynced", "other"]);

test("nobody else makes a region error", () => {
  const kinds = [...textOf(HOME).matchAll(/readonly kind: "(\w+)"/g)].map(([, kind]) => kind);
  const own = [...new Set(kinds)].filter((kind) => !SHARED.has(kind as string));
  assert.ok(own.length > 10, "the kinds are found");
  const made = new RegExp(`\\bkind: "(?:${own.join("|")})"[,\\s}]`);
  const others = filesBelow("src", ".ts").filter((path) => path !== HOME && made.test(textOf(path)));
  assert.equal(others, []);
});

test.run();
