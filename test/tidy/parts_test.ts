/**
 * Inside the large folders of src, imports go down too. A part is a subfolder with all that is below
 * it. Parts of one layer do not import each other, so no two parts can depend on each other. Files at
 * the top of a folder have layers too, and may import the other such files of their layer.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { filesBelow, type Import, importsOf } from "./sources.js";

/** Stands for the files at the top of a folder that no layer names. */
const TOP = "*";

/**
 * The layers of each folder, lowest first. To add a part, put its name into the lowest layer that is
 * above everything it imports. A file at the top of a folder is named like a part, with its ending.
 */
const LAYERS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  "store/raftstore": [
    ["region", "wire"],
    ["types"],
    ["log", "split", "liveness", "watchdog"],
    ["shared"],
    ["snapshot"],
    ["apply", "workers"],
    ["peer"],
    ["merge", "hibernate", "recovery"],
    ["fsm"],
    ["store"],
    [TOP],
  ],
  client: [
    ["errors.ts", "types.ts", "logger.ts", "tls.ts"],
    ["options", "admission.ts"],
    ["json_integers.ts"],
    ["key_mode.ts", "json_text.ts", "spans.ts", "rpc"],
    ["ports.ts", "real_time.ts", "values"],
    ["lease_time.ts", "records"],
    ["region"],
    ["arguments.ts", "coding.ts", "scans.ts"],
    ["connect.ts", "published_pd.ts"],
    ["pairs"],
    ["raw", "txn"],
    ["watch"],
    ["locks", "queue", "collection"],
    ["client.ts"],
    ["setup"],
    [TOP],
  ],
  "store/storage": [
    [
      "request.ts",
      "query_request.ts",
      "errors.ts",
      "slices.ts",
      "interval.ts",
      "duty_record.ts",
      "slow_commands.ts",
      "scan_details.ts",
      "scan_rows.ts",
    ],
    ["dead", "flow", "lock", "options", "debug", "resolved_ts"],
    ["options.ts", "metrics.ts"],
    ["region"],
    ["txn"],
    ["threads", "query"],
    ["read_pool.ts", "import", "br"],
    ["raw", "read"],
    ["gc", "feed"],
    [TOP],
  ],
};

/** The programs of threads. A pool starts them without importing them, so they may import any part. */
const PROGRAMS = new Set(["src/store/storage/threads/read_program.ts", "src/store/storage/threads/file_program.ts"]);

interface Place {
  readonly folder: string;
  readonly part: string;
  /** -1 for a part that has no layer. */
  readonly layer: number;
}

function placeOf(path: string): Place {
  const [, folder = "", name = ""] = /^src\/((?:store\/)?\w+)\/([^/]+)/.exec(path) ?? [];
  const layers = LAYERS[folder] ?? [];
  const part = name.endsWith(".ts") && !layers.flat().includes(name) ? TOP : name;
  return { folder, part, layer: layers.findIndex((parts) => parts.includes(part)) };
}

function problemOf({ from, specifier, target }: Import): string | undefined {
  if (target === undefined || PROGRAMS.has(from)) return undefined;
  const [upper, lower] = [placeOf(from), placeOf(target)];
  if (upper.folder !== lower.folder || upper.part === lower.part) return undefined;
  const areFiles = upper.part.endsWith(".ts") && lower.part.endsWith(".ts");
  if (lower.layer < upper.layer || (areFiles && lower.layer === upper.layer)) return undefined;
  const why = lower.part === TOP ? "the files at the top are" : `${lower.part} is`;
  return `${from} imports ${specifier}: ${why} not below ${upper.part}`;
}

for (const [folder, layers] of Object.entries(LAYERS)) {
  const files = filesBelow(`src/${folder}`, ".ts");

  test(`the layers of ${folder} name each of its parts once`, () => {
    const parts = new Set(files.map((path) => placeOf(path).part));
    assert.equal(layers.flat().sort(), [...parts].sort(), "see LAYERS in test/tidy/parts_test.ts");
  });

  test(`imports inside ${folder} go down`, () => {
    const problems = files.flatMap(importsOf).flatMap((edge) => problemOf(edge) ?? []);
    assert.is(problems.join("\n"), "", "see LAYERS in test/tidy/parts_test.ts");
  });
}

test("the rule notices an import upward, and one within a layer", () => {
  const problem = (from: string, to: string): string | undefined =>
    problemOf({
      from: `src/store/raftstore/${from}`,
      target: `src/store/raftstore/${to}`,
      specifier: to,
    });
  assert.match(problem("log/a.ts", "peer/b.ts") ?? "", /peer is not below log/);
  assert.match(problem("merge/a.ts", "hibernate/b.ts") ?? "", /not below/);
  assert.match(problem("store/a.ts", "start.ts") ?? "", /the top/);
  assert.is(problem("peer/a.ts", "log/b.ts"), undefined);
});

test.run();
