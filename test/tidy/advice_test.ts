/**
 * No message advises giving up a directory, unless another copy is known to hold all its writes. This reads every text
 * of the source; law 7 of sim/hosts checks the messages as hosts put them together.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ERROR_CODES } from "../../src/base/index.js";
import { advisesDisposal } from "../support/disposal.js";
import { COMMENT_OR_STRING, filesBelow, textOf } from "./sources.js";

/** Parts of texts that sound like such advice, and why nothing can be lost. */
const SAFE: Readonly<Record<string, string>> = {
  "Afterwards, start PD on the new directory": "the command has just written it",
  "a new directory or prefix in backup.continuous": "it is a target of backups, and the old one stays",
};

/** Returns the string literals of a file, with those that are added to each other as one. */
function textsOf(path: string): string[] {
  const source = textOf(path);
  const texts: string[] = [];
  let end = 0;
  for (const { 0: token, index } of source.matchAll(COMMENT_OR_STRING)) {
    if (token.startsWith("/")) continue;
    const isAdded = /^\s*\+\s*$/.test(source.slice(end, index));
    texts.push((isAdded ? texts.pop() : "") + token.slice(1, -1));
    end = index + token.length;
  }
  return texts;
}

test("advice that would lose a directory is recognized", () => {
  const unsafe = [
    "to add a host, start it on an empty directory",
    "stop the other hosts, empty theirs and delete the file CONFLICT",
    "move this directory aside, start with --join",
    "stop its program, and remove it",
    "Delete the data directory.",
    "join with a new --data-dir",
  ];
  assert.equal(unsafe.filter(advisesDisposal), unsafe);
  const safe = ["delete the file CONFLICT", "Keep this directory, and join with a new --data-dir."];
  assert.equal(safe.filter(advisesDisposal), []);
});

test("every text that advises another directory says to keep the old one", () => {
  // The remedies are read as they are printed.
  const files = filesBelow("src", ".ts").filter((path) => !path.endsWith("base/error_codes.ts"));
  const remedies = Object.values(ERROR_CODES).map(({ remedy }) => remedy);
  const found = [...files.flatMap(textsOf), ...remedies].filter(advisesDisposal);
  const excuseOf = (text: string) => Object.keys(SAFE).find((part) => text.includes(part));
  assert.equal(
    found.filter((text) => excuseOf(text) === undefined),
    [],
  );
  assert.equal(new Set(found.map(excuseOf)), new Set(Object.keys(SAFE)));
});

test.run();
