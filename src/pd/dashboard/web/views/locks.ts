/** The named locks of programs: who holds each, and who waits. */
import {
  type Answered,
  answerTo,
  ask,
  keyspaceChoice,
  keyspaceIn,
  keyspaceNames,
  withheld,
} from "../answers.js";
import { h } from "../dom.js";
import type { View } from "../page.js";
import { badge, type Column, table, textLines } from "../parts.js";
import { dateTime, duration } from "../text.js";
import type { LockJson, LocksJson } from "../types.js";

let found: Answered<LocksJson> | undefined;
let keyspaces: readonly string[] = [];

const time = (ms: number | undefined): string => (ms === undefined ? "–" : dateTime(ms));

const COLUMNS: readonly Column<LockJson>[] = [
  { title: "Lock", cell: ({ name }) => textLines([name]) },
  {
    title: "Role",
    cell: ({ role }) => (role === "holder" ? badge("good", "holds") : badge("plain", "waits")),
  },
  { title: "Process", cell: ({ process }) => (process === undefined ? "–" : textLines([process])) },
  { title: "Since", cell: ({ sinceMs }) => time(sinceMs) },
  { title: "Renewed", cell: ({ renewedMs }) => time(renewedMs) },
  {
    title: "Lease",
    isNumber: true,
    cell: ({ ttlSeconds }) => (ttlSeconds === undefined ? "–" : duration(ttlSeconds * 1000)),
  },
];

export const LOCKS: View = {
  title: "Locks",
  everyMs: 2000,
  async load(page) {
    if (page.overview?.keyBrowser === false) return;
    found = await ask<LocksJson>(page, "locks", keyspaceIn(page));
    keyspaces = await keyspaceNames(page, found.answer);
  },
  draw(page) {
    const locks = answerTo(keyspaceIn(page), found);
    if (locks === undefined)
      return withheld(page, "Locks") ?? h("p", { class: "empty" }, "Asking the stores …");
    const { isComplete, users } = locks;
    const none = "No program holds a lock of lock(), or waits for one.";
    return [
      keyspaceChoice(page, "locks", keyspaces),
      table("Locks", COLUMNS, users, (user) => users.indexOf(user), none),
      h(
        "p",
        { class: "muted small" },
        !isComplete && "These are only the first. ",
        h("code", {}, "rutile ctl lock"),
        " lists all locks, and frees one.",
      ),
    ];
  },
};
