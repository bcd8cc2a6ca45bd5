/** Files do not import each other in a circle, types included: a reader would have no place to begin. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { filesBelow, importsOf } from "./sources.js";

/** One class whose methods are spread over the files beside it, by the role that runs them. */
const ONE_CLASS = "src/store/raft/raft.ts";

/** Returns the files that are left when those without imports are removed again and again. */
function circular(imports: ReadonlyMap<string, readonly string[]>): string[] {
  const left = new Map(imports);
  for (let before = -1; before !== left.size;) {
    before = left.size;
    for (const [file, targets] of left) {
      if (!targets.some((target) => left.has(target))) left.delete(file);
    }
  }
  return [...left.keys()];
}

/** Returns the imports of each file of src but ONE_CLASS. */
function importsOfSrc(): Map<string, string[]> {
  const files = filesBelow("src", ".ts").filter((file) => file !== ONE_CLASS);
  return new Map(files.map((file) => [file, importsOf(file).flatMap(({ target }) => target ?? [])]));
}

test("imports form no cycle", () => {
  const imports = importsOfSrc();
  assert.ok(imports.size > 500, "the import scan found nothing");
  assert.equal(circular(imports), []);
});

test("the rule notices a cycle", () => {
  const imports = new Map([
    ["a", ["b"]],
    ["b", ["c"]],
    ["c", ["b", "d"]],
    ["d", []],
  ]);
  assert.equal(circular(imports), ["a", "b", "c"]);
});

test.run();
