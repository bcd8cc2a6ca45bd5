/**
 * Imports go down: among the rooms, which are the folders of src, and among the folders of a room. Nothing
 * imports within its layer. From one folder to another, imports go through index.ts or internal.ts.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { filesBelow, type Import, importsOf, insideSrc } from "./sources.js";

/** Names by layer, the lowest first. */
type Layers = readonly (readonly string[])[];

const ROOMS: Layers = [
  ["base"],
  ["format"],
  ["rpc", "engine"],
  ["pd_client"],
  ["store", "client"],
  ["pd"],
  ["tools"],
  ["node"],
  ["open", "testing"],
  ["cli"],
];

/** Stands for all of a room that its layers do not name. */
const REST = "*";

const FOLDERS: Readonly<Record<string, Layers>> = {
  base: [[REST], ["config", "kernel", "os", "timers"]],
  format: [["codec", "pb", "sst"], ["region"]],
  rpc: [["grpc"], ["link", "tls"], ["ipc", "net"], ["access"]],
  engine: [[REST, "external_storage"]],
  store: [
    ["batch", "jobs", "mvcc", "raft", "raw"],
    ["br", "cdc", "copr", "raftstore", "txn"],
    ["storage"],
    ["server", "status"],
  ],
  pd: [
    ["core", "gc", "id", "keyspace", "placement", "recovery", "resource_group", "tso"],
    ["schedule", "tolerance"],
    ["storage"],
    ["server"],
    [REST],
    ["dashboard", "membership"],
  ],
  tools: [["import_export"], ["backup"]],
};

/** Folders and rooms that must not know each other, whatever the layers say. */
const FORBIDDEN: readonly (readonly [from: RegExp, to: RegExp])[] = [
  [/^(client|pd_client)\//, /^engine\//],
  // Rules know no network.
  [/^store\/(br|cdc|copr|jobs|mvcc|raft|raw|txn)$/, /^(rpc|pd_client)\//],
  [/^pd\/(?!storage|server|dashboard|membership|\*)/, /^(rpc|pd_client|store|client)\//],
];

/** The folders behind PD's index.ts, which import each other's files. */
const INSIDE_PD = /^pd\/(?!dashboard|membership)/;

const layerOf = (layers: Layers, name: string): number => layers.findIndex((names) => names.includes(name));

function placeOf(path: string) {
  const [room = "", folder = ""] = (insideSrc(path) as string).split("/");
  const layers = FOLDERS[room] ?? [[REST]];
  const named = layerOf(layers, folder) < 0 ? REST : folder;
  const name = `${room}/${named}`;
  return { room, name, roomLayer: layerOf(ROOMS, room), layer: layerOf(layers, named) };
}

function problemOf({ from: file, specifier, target }: Import): string | undefined {
  if (target === undefined) return undefined;
  const where = `${file} imports ${specifier}`;
  const from = placeOf(file);
  if (insideSrc(target) === undefined) {
    const isAbi = /^assembly\/.*abi\.ts$/.test(target) && from.name === "base/kernel";
    return isAbi || target.endsWith("package.json") ? undefined : `${where}: outside of src`;
  }
  const to = placeOf(target);
  if (from.name === to.name) return undefined;
  if ([from, to].some(({ layer, roomLayer }) => layer < 0 || roomLayer < 0))
    return `${where}: a folder without a layer`;
  if (from.room === to.room ? to.layer >= from.layer : to.roomLayer >= from.roomLayer)
    return `${where}: ${to.name} is not below ${from.name}`;
  if (FORBIDDEN.some(([upper, lower]) => upper.test(from.name) && lower.test(to.name)))
    return `${where}: ${from.name} must not know ${to.name}`;
  // The program of a thread is started by its path.
  const isFace = /\/(index|internal|thread\/main)\.ts$/.test(target);
  const isInside = INSIDE_PD.test(from.name) && INSIDE_PD.test(to.name);
  return isFace || isInside ? undefined : `${where}: import the folder's index.ts`;
}

test("imports go down the layers", () => {
  const edges = filesBelow("src", ".ts").flatMap(importsOf);
  assert.ok(edges.length > 50, "the import scan found nothing");
  const problems = edges.map(problemOf).filter((problem) => problem !== undefined);
  assert.is(problems.join("\n"), "");
});

test("the rule notices a wrong import", () => {
  for (const [from, to, problem] of [
    ["base/a", "engine/index", /not below/],
    ["client/a", "store/txn/index", /not below/],
    ["store/raft/a", "store/mvcc/index", /not below/],
    ["store/txn/a", "rpc/net/index", /must not know/],
    ["store/storage/a", "engine/memory/engine", /index/],
    ["store/attic/a", "base/index", /without a layer/],
  ] as const) {
    const edge = { from: `src/${from}.ts`, target: `src/${to}.ts`, specifier: "x" };
    assert.match(problemOf(edge) ?? "", problem);
  }
});

test.run();
