/** The table of all keys in the manual: REWRITE=1 renews it. */
import { test } from "uvu";
import { PD_FIELDS, TIKV_FIELDS } from "../../../../src/base/config/index.js";
import type { Field, Fields } from "../../../../src/base/config/schema.js";
import { assertSection } from "../../../support/docs/pages.js";

const STORE: Fields = TIKV_FIELDS;
const PD: Fields = PD_FIELDS;
const HEAD = "| key | default | what |\n|---|---|---|";

/** Keys that few users change. The manual lists only their defaults; --print-default-config describes them. */
const TUNING = [
  /^(cdc|import|pessimistic-txn|resolved-ts)\./,
  /^(gc\.poll-|pd\.retry-)/,
  /^backup\.(num-threads|sst-max-size)/,
  /^coprocessor\.(batch-|.*-keys$)/,
  /^limits\.(?!connections-max|receive-message-size|read-budget-size)/,
  /^raftstore\.(?!store-liveness|capacity|disk-stall|raft-entry-max-size|consistency-check|hibernate-)/,
  /^schedule\.(enable-|patrol-|tolerant-|max-snapshot-|max-pending-|.*-schedule-limit|max-merge-region-keys)/,
  /^server\.(raft-|heavy-load-|concurrent-|max-grpc-|grpc-|snap-max-|enable-request-batch)/,
  /^split\.(?!region-cpu)/,
  /^storage\.(flow-control\.|max-ts\.|txn-status-|enable-async-|scheduler-)/,
];
const TUNING_INTRO =
  "These keys rarely need a change. `rutile start --print-default-config` describes each of them, " +
  "and says which defaults depend on other\n" +
  "keys or on the memory. The `schedule` keys belong to PD, and the others to a store.";

const isTuning = (key: string): boolean => TUNING.some((pattern) => pattern.test(key));
const fieldOf = (key: string): Field<unknown> => (STORE[key] ?? PD[key]) as Field<unknown>;

const ownerOf = (key: string): string =>
  STORE[key] === undefined ? "PD" : PD[key] === undefined ? "Store" : "PD and store";

/** The first part of a key; keys without parts stand first, as in a file. */
const sectionOf = (key: string): string => key.slice(0, key.indexOf(".") + 1);

function rowOf(key: string): string {
  const { defaultValue, doc, format, online } = fieldOf(key);
  const shown = format(defaultValue).replaceAll('"', "");
  return `| \`${key}\`${online ? " (online)" : ""} | ${shown} | ${doc} |`.replaceAll("  ", " ");
}

function lineOf(key: string): string {
  const { defaultValue, format, online } = fieldOf(key);
  return `${key} = ${format(defaultValue)}${online ? "  # online" : ""}`;
}

test("the manual has every key with its default, and with its own words unless it is for tuning", () => {
  const keys = Object.keys({ ...PD, ...STORE });
  keys.sort((a, b) => sectionOf(a).localeCompare(sectionOf(b), "en"));
  const parts = ["PD and store", "PD", "Store"].map((owner) => {
    const rows = keys.filter((key) => ownerOf(key) === owner && !isTuning(key)).map(rowOf);
    return `### ${owner}\n\n${HEAD}\n${rows.join("\n")}`;
  });
  parts.push(`### Tuning\n\n${TUNING_INTRO}\n\n\`\`\`text\n${keys.filter(isTuning).map(lineOf).join("\n")}\n\`\`\``);
  assertSection("docs/reference/configuration.md", "All keys", parts.join("\n\n"));
});

test.run();
