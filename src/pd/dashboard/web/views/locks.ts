/** The named locks of programs: who holds each, and who waits. */
import { keyspaceIn, keyspaceView } from "../answers.js";
import { type Child, h } from "../dom.js";
import type { View } from "../page.js";
import { badge, type Column, table, textLines, withCommands } from "../parts.js";
import { dateTime, duration } from "../text.js";
import type { LockJson, LocksJson } from "../types.js";

const time = (ms: number | undefined): string => (ms === undefined ? "–" : dateTime(ms));

function roleCell({ overdueMs, role }: LockJson): Child {
  if (role === "waiter") return badge("plain", "waits");
  if (overdueMs === undefined) return badge("good", "holds");
  const since = duration(Math.ceil(overdueMs / 1000) * 1000);
  return [badge("warn", "overdue"), h("small", { class: "label" }, `the lease ended ${since} ago`)];
}

const COLUMNS: readonly Column<LockJson>[] = [
  { title: "Lock", cell: ({ name }) => textLines([name]) },
  { title: "Role", cell: roleCell },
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
  ...keyspaceView<LocksJson>("locks", "Locks", keyspaceIn, ({ isComplete, users }) => {
    const none = "No program holds a lock of lock(), or waits for one.";
    return [
      table("Locks", COLUMNS, users, (user) => users.indexOf(user), none),
      h(
        "p",
        { class: "muted small" },
        !isComplete && "These are only the first. ",
        users.some(({ overdueMs }) => overdueMs !== undefined) &&
          "An overdue holder has died or cannot renew its lease. A caller that waits gets the lock within one lease. ",
        "Of the calls that wait in one client, only the earliest is shown. ",
        withCommands("`rutile ctl lock` lists all locks, and frees one."),
      ),
    ];
  }),
};
