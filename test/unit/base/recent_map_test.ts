/** The map that forgets. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RecentMap } from "../../../src/base/index.js";

test("it forgets the entry that was set longest ago, whatever was read", () => {
  const map = new RecentMap<string, number>(2);
  map.set("a", 1);
  map.set("b", 2);
  map.set("a", 3);
  map.get("b");
  map.set("c", 4);
  assert.equal([map.get("a"), map.get("b"), map.get("c"), map.size], [3, undefined, 4, 2]);
});

test.run();
