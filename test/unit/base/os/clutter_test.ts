/** Which entries leave a folder empty. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { isClutter } from "../../../../src/base/os/index.js";

test("what systems and consoles leave in a folder is clutter", () => {
  const names = [".DS_Store", "._manifest.json", "Thumbs.db", "Desktop.ini", "lost+found"];
  const inS3 = ["bases/", "bases_$folder$", ".Trashes/501/old", ".Trash-1000/info/a", ".bzEmpty"];
  for (const name of [...names, ...inS3]) assert.ok(isClutter(name), name);
});

test("what a person or a program has put there is not", () => {
  const names = ["manifest.json", ".env", ".git", "my.DS_Store", "photos/a.jpg", "_x", ".trash-me"];
  for (const name of names) assert.not(isClutter(name), name);
});

test.run();
