/**
 * The commands of `rutile ctl` that only read a store, and so open a stopped directory read-only. What such a
 * store is told to change is lost at its end, so a command that is missing here counts as one that writes.
 */
import type { Command } from "commander";

const ALWAYS = [
  ...["get", "scan", "watch", "export", "usage", "backup create", "backup status", "backup verify"],
  ...["queue list", "queue counts", "queue jobs", "queue show", "queue schedules", "lock list"],
  ...["collection list", "collection scan", "collection get", "collection count"],
  ...["status", "dashboard", "stores", "regions", "region", "tso", "store show", "config show"],
  ...["members", "member health", "member leader show", "gc state"],
  ...["operator list", "operator history", "operator why", "operator show"],
  ...["scheduler list", "scheduler describe", "unsafe remove-failed-stores show"],
  ...["mvcc", "mvcc-scan", "locks", "txn", "raft", "region-properties", "consistency-check"],
];

/** By the words that follow `ctl`: whether the command only reads, with the arguments and flags that it has got. */
export const READING: ReadonlyMap<string, (command: Command) => boolean> = new Map([
  ...ALWAYS.map((name) => [name, (): boolean => true] as const),
  ["import", (command: Command) => command.getOptionValue("dryRun") === true],
  ["collection check", (command: Command) => command.getOptionValue("repair") !== true],
  ["undo", (command: Command) => command.getOptionValue("yes") !== true],
  ["gc leader", ({ args }: Command) => args.length === 0],
  ["scheduler config", ({ args }: Command) => args.length <= 1],
]);

/** `command` lies below `ctl`, and is about to run. */
export function onlyReads(ctl: Command, command: Command): boolean {
  const words: string[] = [];
  for (let at: Command | null = command; at !== null && at !== ctl; at = at.parent) words.unshift(at.name());
  return READING.get(words.join(" "))?.(command) === true;
}
