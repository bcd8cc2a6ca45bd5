/**
 * Inside the large folders of src, imports go down too. A room is a subfolder with all that is below
 * it. Rooms of one layer do not import each other, so no two rooms can depend on each other. Files at
 * the top of a folder have layers too, and may import the other such files of their layer.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { filesBelow, type Import, importsOf } from "./sources.js";

/** Stands for the files at the top of a folder that no layer names. */
const TOP = "*";

/**
 * The layers of each folder, lowest first. To add a room, put its name into the lowest layer that is
 * above everything it imports. A file at the top of a folder is named like a room, with its ending.
 */
const LAYERS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  raftstore: [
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
    ["errors.ts", "types.ts", "logger.ts", "tls.ts", "options.ts"],
    ["key_mode.ts", "json_text.ts", "spans.ts", "options", "rpc"],
    ["ports.ts", "published_pd.ts", "real_time.ts", "values"],
    ["lease_time.ts", "records"],
    ["region"],
    ["option_kinds.ts", "option_rules.ts", "arguments.ts", "coding.ts", "scans.ts"],
    ["backup_status.ts", "connect.ts", "patient_pd.ts"],
    ["pairs"],
    ["raw", "txn"],
    ["watch"],
    ["locks", "queue"],
    ["client.ts"],
    ["setup"],
    [TOP],
  ],
  storage: [
    [
      "request.ts",
      "query_request.ts",
      "errors.ts",
      "slices.ts",
      "interval.ts",
      "slow_commands.ts",
      "scan_details.ts",
    ],
    ["dead", "flow", "lock", "options", "debug", "resolved_ts"],
    ["options.ts", "metrics.ts"],
    ["region"],
    ["txn"],
    ["threads", "query"],
    ["read_pool.ts", "import", "backup"],
    ["raw", "read"],
    ["gc", "feed"],
    [TOP],
  ],
};

/** The programs of threads. A pool starts them without importing them, so they may import any room. */
const PROGRAMS = new Set([
  "src/storage/threads/read_program.ts",
  "src/storage/threads/file_program.ts",
]);

interface Place {
  readonly folder: string;
  readonly room: string;
  /** -1 for a room that has no layer. */
  readonly layer: number;
}

function placeOf(path: string): Place {
  const [, folder = "", name = ""] = path.split("/");
  const layers = LAYERS[folder] ?? [];
  const room = name.endsWith(".ts") && !layers.flat().includes(name) ? TOP : name;
  return { folder, room, layer: layers.findIndex((rooms) => rooms.includes(room)) };
}

function problemOf({ from, specifier, target }: Import): string | undefined {
  if (target === undefined || PROGRAMS.has(from)) return undefined;
  const [upper, lower] = [placeOf(from), placeOf(target)];
  if (upper.folder !== lower.folder || upper.room === lower.room) return undefined;
  const areFiles = upper.room.endsWith(".ts") && lower.room.endsWith(".ts");
  if (lower.layer < upper.layer || (areFiles && lower.layer === upper.layer)) return undefined;
  const why = lower.room === TOP ? "the files at the top are" : `${lower.room} is`;
  return `${from} imports ${specifier}: ${why} not below ${upper.room}`;
}

for (const [folder, layers] of Object.entries(LAYERS)) {
  const files = filesBelow(`src/${folder}`, ".ts");

  test(`the layers of ${folder} name each of its rooms once`, () => {
    const rooms = new Set(files.map((path) => placeOf(path).room));
    assert.equal(layers.flat().sort(), [...rooms].sort(), "see LAYERS in test/tidy/rooms_test.ts");
  });

  test(`imports inside ${folder} go down`, () => {
    const problems = files.flatMap(importsOf).flatMap((edge) => problemOf(edge) ?? []);
    assert.is(problems.join("\n"), "", "see LAYERS in test/tidy/rooms_test.ts");
  });
}

test("the rule notices an import upward, and one within a layer", () => {
  const problem = (from: string, to: string): string | undefined =>
    problemOf({ from: `src/raftstore/${from}`, target: `src/raftstore/${to}`, specifier: to });
  assert.match(problem("log/a.ts", "peer/b.ts") ?? "", /peer is not below log/);
  assert.match(problem("merge/a.ts", "hibernate/b.ts") ?? "", /not below/);
  assert.match(problem("store/a.ts", "start.ts") ?? "", /the top/);
  assert.is(problem("peer/a.ts", "log/b.ts"), undefined);
});

test.run();
