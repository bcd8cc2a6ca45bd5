/** The seeds of the simulator draw every mode, and every configuration key that changes a data path. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { checkPd, checkTikv, defaultsOf, type Fields, PD_FIELDS, TIKV_FIELDS } from "../../../src/base/config/index.js";
import { CHOICES, type Settings } from "../../sim/draw/choices.js";
import { type Drawn, type RunKind, runOptions } from "../../sim/draw/draw.js";
import { NOT_DRAWN } from "../../sim/draw/fixed.js";
import { DRAWN_GATE } from "../../sim/gates/fleet.js";
import { DRAWN_FROM, PROCEDURES, type SimOptions } from "../../sim/options.js";

const FIELDS: Fields = { ...TIKV_FIELDS, ...PD_FIELDS };
const DEFAULTS = defaultsOf(FIELDS);

function runs(from: number, count: number, kind: RunKind = {}): SimOptions[] {
  return Array.from({ length: count }, (_, i) => runOptions(BigInt(from + i), kind));
}

function settingsOf({ drawn }: SimOptions): Settings {
  return (drawn as Drawn).settings;
}

const GATE = DRAWN_GATE.flatMap(({ from, kind, to }) => runs(from, to - from, kind));
const MANY = runs(DRAWN_FROM, 300);

/** Returns the keys that have the same value in all runs. */
function constantKeys(all: readonly SimOptions[]): string[] {
  const configs = all.map((run): Record<string, unknown> => ({ ...DEFAULTS, ...settingsOf(run) }));
  return Object.keys(FIELDS).filter((key) => new Set(configs.map((each) => each[key])).size === 1);
}

function covers(name: string, key: string): boolean {
  return name.endsWith("*") ? key.startsWith(name.slice(0, -1)) : name === key;
}

const EXCUSED = Object.values(NOT_DRAWN).flat();

test("every configuration key is drawn, or has a reason why it is not", () => {
  const unlisted = constantKeys(MANY).filter((key) => !EXCUSED.some((name) => covers(name, key)));
  assert.equal(unlisted, [], "add them to test/sim/draw/choices.ts or fixed.ts");
});

test("the keys with a reason exist, and are not drawn", () => {
  const constant = constantKeys(MANY);
  for (const name of EXCUSED) {
    const keys = Object.keys(FIELDS).filter((key) => covers(name, key));
    assert.ok(keys.length > 0, `no key is named ${name}`);
    for (const key of keys) assert.ok(constant.includes(key), `${key} is drawn`);
  }
});

test("the seeds of the gate alone draw every such key", () => {
  assert.equal(constantKeys(GATE), constantKeys(MANY));
});

test("every alternative of every choice is drawn", () => {
  const has = (run: SimOptions, alternative: Settings): boolean =>
    Object.entries(alternative).every(([key, value]) => settingsOf(run)[key as never] === value);
  const missing = CHOICES.flat().filter((each) => !MANY.some((run) => has(run, each)));
  assert.equal(missing, []);
});

test("stores and PD would accept each drawn configuration", () => {
  for (const run of MANY) {
    const settings = settingsOf(run);
    for (const [key, value] of Object.entries(settings)) {
      const field = FIELDS[key];
      const text = field?.format(value) ?? "";
      const toml = typeof value === "boolean" ? value : /^\d+$/.test(text) ? BigInt(text) : JSON.parse(text);
      assert.equal(field?.parse(toml), { ok: true, value }, key);
    }
    const checked = { given: new Set(Object.keys(settings)), where: () => `seed ${run.seed}` };
    const store = { ...checked, values: { ...defaultsOf(TIKV_FIELDS), ...settings } };
    const pd = { ...checked, values: { ...defaultsOf(PD_FIELDS), ...settings } };
    assert.equal([...checkTikv(store as never), ...checkPd(pd as never)], []);
  }
});

/** Returns the modes of a run, each as a word. */
function modesOf(run: SimOptions): string[] {
  const { batchCommands, mode, pds, settings } = run.drawn as Drawn;
  const isFast = batchCommands && settings["server.enable-request-batch"];
  return [
    mode,
    `${mode}, fast paths ${isFast ? "on" : "off"}`,
    `${run.replicas} replicas`,
    `${pds === 1 ? "one" : "several"} PDs`,
    `hibernation ${run.hibernates}`,
    `merges ${run.faults.merge > 0}`,
    `disaster ${run.disaster !== undefined}`,
    ...PROCEDURES.filter((name) => (run.faults[name] ?? 0) > 0),
  ];
}

test("the gate has every mode, and so has any hundred of seeds", () => {
  const wanted = [
    ...["V1", "V1TTL", "V2"].flatMap((mode) => [`${mode}, fast paths on`, `${mode}, fast paths off`]),
    ...[1, 3, 5].map((replicas) => `${replicas} replicas`),
    ...["one PDs", "several PDs"],
    ...["hibernation", "merges", "disaster"].flatMap((what) => [`${what} true`, `${what} false`]),
    ...PROCEDURES,
  ];
  for (const all of [GATE, runs(DRAWN_FROM, 100), runs(1_000_000, 100), runs(2 ** 40, 100)]) {
    const modes = all.flatMap(modesOf);
    const missing = wanted.filter((mode) => !modes.includes(mode));
    assert.equal(missing, [], `from seed ${all[0]?.seed} on`);
  }
});

test("the seeds below DRAWN_FROM keep the plain cluster", () => {
  assert.is(runOptions(BigInt(DRAWN_FROM - 1)).drawn, undefined);
});

test.run();
