/** The dashboard for Grafana: its queries ask for metrics and labels that a running node has. */

import { readFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../../src/client/index.js";
import { startRutile } from "../../../support/process/rutile_process.js";

interface Panel {
  readonly title: string;
  readonly targets?: readonly { readonly expr: string }[];
}

const FILE = new URL("../../../../../../docs/grafana/rutile.json", import.meta.url);
const { panels } = JSON.parse(readFileSync(FILE, "utf8")) as { panels: readonly Panel[] };

/** Have no samples before something happens that a quiet node does not do. */
const RARE = new Set(["tikv_scheduler_too_busy_total", "pd_schedule_operators_count"]);
const METRIC = /\b((?:grpc|nodejs|pd|process|rutile|tikv)_\w+)(?:\{([^}]*)\})?/g;

interface Sample {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
}

function samplesOf(metrics: string): Sample[] {
  return metrics.split("\n").flatMap((line) => {
    const [, name, labels = ""] = /^(\w+)(?:\{(.*)\})? /.exec(line) ?? [];
    if (name === undefined) return [];
    const pairs = [...labels.matchAll(/(\w+)="([^"]*)"/g)].map(([, key, value]) => [key, value]);
    // Prometheus adds where a sample comes from.
    return [{ name, labels: { instance: "here", ...Object.fromEntries(pairs) } }];
  });
}

function fits({ labels }: Sample, matchers: string): boolean {
  return [...matchers.matchAll(/(\w+)(=~|!=|=)"([^"]*)"/g)].every(([, name, operator, value]) => {
    const label = labels[name as string] ?? "";
    if (value === "$store") return label !== "";
    if (operator === "=~") return new RegExp(`^(?:${value})$`).test(label);
    return (label === value) === (operator === "=");
  });
}

/** Returns what a query asks for and does not get. */
function problemsOf(expr: string, metrics: string, samples: readonly Sample[]): string[] {
  const groups = [...expr.matchAll(/by \(([^)]*)\)/g)].flatMap(([, names]) => names?.split(", ") ?? []);
  return [...expr.replace(/by \([^)]*\)/g, "").matchAll(METRIC)].flatMap(([text, name = "", matchers = ""]) => {
    if (RARE.has(name)) return metrics.includes(`# TYPE ${name} `) ? [] : [`${name}: unknown`];
    const found = samples.filter((sample) => sample.name === name && fits(sample, matchers));
    if (found.length === 0) return [`${text}: no samples`];
    const missing = groups.filter((group) => !found.some(({ labels }) => group in labels));
    return missing.map((group) => `${text}: no label ${group}`);
  });
}

test("every query of the dashboard finds its metrics", async () => {
  const node = await startRutile();
  try {
    const { pd, status } = node.ready;
    const raw = await connect({ pdEndpoints: [pd] });
    await raw.put("k", "v");
    await raw.get("k");
    await raw.close();
    const client = await connect({ pdEndpoints: [pd] });
    await client.transaction((txn) => txn.put("t", "v"), { pessimistic: true });
    await client.close();
    const pages = [pd, status].map(async (at) => (await fetch(`http://${at}/metrics`)).text());
    const metrics = (await Promise.all(pages)).join("");
    const samples = samplesOf(metrics);
    const queries = panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
    assert.ok(queries.length > 20);
    assert.equal(
      queries.flatMap((expr) => problemsOf(expr, metrics, samples)),
      [],
    );
    assert.equal(problemsOf("rate(tikv_nothing_total[1m])", metrics, samples).length, 1);
  } finally {
    await node.stop();
  }
});

test.run();
