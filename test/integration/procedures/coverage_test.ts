/**
 * Every procedure of the operator's pages has a test in this folder. A procedure is a section, or a row
 * of a table whose first column is "to".
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { filesBelow, textOf } from "../../tidy/sources.js";

/** What needs no test here, and why. */
const EXEMPT: Readonly<Record<string, string>> = {
  Tasks: "each of its rows is a procedure",
  "Cluster version": "it describes no procedure",
  "Older versions": "it names faults of those versions, and compatibility/too_old_test.ts tries the refusal",
  "Backups and exports": "it names limits of older versions",
  "open it from elsewhere while PD listens on loopback": "ssh does the work",
};

/** What is tried in other folders: the file, and the beginning of its test's title. */
const ELSEWHERE: Readonly<Record<string, readonly [file: string, title: string]>> = {
  "Usage by prefix": ["open/txn/scale_test.ts", "ctl usage groups"],
  Queues: ["pd/dashboard/queue_metrics_test.ts", "it gives the jobs of each queue by state"],
  "A lost host": ["failover/frozen_host_test.ts", "no call fails when the leading host freezes"],
  Conflicts: ["hosts/operator_test.ts", "hosts that meet a fork fail"],
  etcd: ["../unit/pd/membership/versions_test.ts", "a member has the cluster's minor version"],
  "May a host fail?": ["cli/status_test.ts", "one host may not fail, and one of three may"],
  "Several PDs": ["hosts/pd_flags_test.ts", "the manual's PDs join"],
  "reach etcd by TLS": ["pd/election/etcd_test.ts", "PD shows its certificate to an etcd with TLS"],
  "log in to etcd": ["pd/election/etcd_test.ts", "PD logs in"],
};

function proceduresIn(text: string): string[] {
  const prose = text.replace(/^```.*?^```$/gms, "");
  const headings = [...prose.matchAll(/^#{2,} (.+)$/gm)].map(([, heading]) => heading as string);
  const rows = [...prose.matchAll(/^\| to \|.*\n\|[-|]+\n((?:\|.*\n)+)/gm)].flatMap(([, table]) =>
    [...(table as string).matchAll(/^\| (.+?) \|/gm)].map(([, cell]) => cell as string),
  );
  return [...headings, ...rows];
}

function testedIn(source: string): string[] {
  return [...source.matchAll(/\bprocedure\(\s*\[(".*?"|\s*".*?",?\s*)\],/gs)].flatMap(([, list]) =>
    [...(list as string).matchAll(/"(.+?)"/g)].map(([, name]) => name as string),
  );
}

const written = ["cluster", "monitoring", "recovery", "upgrades"].flatMap((page) =>
  proceduresIn(textOf(`docs/operate/${page}.md`)),
);
const tested = filesBelow("test/integration/procedures", "_test.ts")
  .filter((path) => !path.endsWith("coverage_test.ts"))
  .flatMap((path) => testedIn(textOf(path)));
const known = [...tested, ...Object.keys(EXEMPT), ...Object.keys(ELSEWHERE)];

test("sections and rows are found, but not what stands in code or in other tables", () => {
  const page = "## A\n\n| to | do |\n|---|---|\n| b c | d |\n\n| e | f |\n|---|---|\n| g | h |\n```\n## I\n```\n";
  assert.equal(proceduresIn(page), ["A", "b c"]);
});

test("every procedure of the manual has a test", () => {
  assert.equal(
    written.filter((name) => !known.includes(name)),
    [],
  );
});

test("every name of a tested procedure is in the manual", () => {
  assert.equal(
    known.filter((name) => !written.includes(name)),
    [],
  );
  for (const [file, title] of Object.values(ELSEWHERE)) {
    assert.ok(textOf(`test/integration/${file}`).includes(`"${title}`), `${file}: ${title}`);
  }
});

test.run();
