/**
 * Repeats a short run with a full disk at its first write, then at its second, and so on. After each, the
 * directory must open with all that was acknowledged. Prints a line for each that does not, then "N runs".
 *   node full_moments.js engine|large|node FULLNESS      binding: RUTILE_ENGINE; needs full_shim.ts
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { equalBytes, errorMessage, KIB, utf8 } from "../../../src/base/index.js";
import { eventually } from "../eventually.js";
import { FullDisk, type Fullness } from "./full_shim.js";
import { bindingOfEnvironment, openDiskEngine } from "./harness.js";

interface Store {
  put(key: string, value: Uint8Array): Promise<unknown>;
  get(key: string): Promise<Uint8Array | undefined>;
  /** Writes tables and the MANIFEST. */
  compact?(): Promise<void>;
  close(): Promise<void>;
}

/** The package's own build, whose threads start in a fraction of the time. */
const PACKAGE = new URL("../../../../app/src/open/index.js", import.meta.url).href;
const { open } = (await import(PACKAGE)) as typeof import("../../../src/open/index.js");
const binding = bindingOfEnvironment();

async function openEngine(path: string): Promise<Store> {
  const engine = await openDiskEngine(binding, path, () => {});
  return {
    put: (key, value) => {
      const batch = engine.newWriteBatch();
      batch.put("default", utf8(key), value);
      return engine.write(batch, { sync: true });
    },
    get: async (key) => engine.get("default", utf8(key)),
    compact: () => engine.compact(),
    close: () => engine.close(),
  };
}

/** A store and its PD. */
const openNode = (path: string): Promise<Store> => open(path, { config: { "engine.binding": binding } });

/** The sizes of the values; RocksDB hands a batch above 1 MiB to the disk in several writes. */
const RUNS = {
  engine: { open: openEngine, steps: [32_000, 50_000, "compact", 100] },
  large: { open: openEngine, steps: [100, "compact", 1500 * KIB] },
  node: { open: openNode, steps: [100, 50_000] },
} as const;

const [kind, fullness] = process.argv.slice(2) as [keyof typeof RUNS, string];
const run = RUNS[kind];
const valueWith = (bytes: number): Uint8Array => Buffer.alloc(bytes, `${bytes} bytes`);

/** Ends at the first failure. Counts in `done` the steps that were acknowledged. */
async function work(store: Store, done: { steps: number }): Promise<void> {
  try {
    for (const step of run.steps) {
      await (step === "compact" ? store.compact?.() : store.put(`${step}`, valueWith(step)));
      done.steps++;
    }
  } finally {
    await store.close();
  }
}

/** A start that has failed is reported at once, and closes its engines a moment later. */
function unlessLocked(error: { readonly code?: string }): undefined {
  if (!error.code?.endsWith("Locked")) throw error;
}

async function verify(path: string, acknowledged: number): Promise<void> {
  const store = await eventually("the lock is free", () => run.open(path).catch(unlessLocked));
  try {
    for (const [i, step] of run.steps.entries()) {
      if (step === "compact") continue;
      const value = await store.get(`${step}`);
      if (value === undefined ? i < acknowledged : !equalBytes(value, valueWith(step)))
        throw new Error(`the value of ${step} bytes is lost or wrong`);
    }
    await store.put("later", valueWith(1));
  } finally {
    await store.close();
  }
}

const disk = new FullDisk();
for (let write = 1; ; write++) {
  const path = join(disk.folder, `${write}`);
  const done = { steps: 0 };
  // A node opens two engines, so its run covers the writes of an engine's start.
  const early = kind === "node" ? undefined : await run.open(path);
  const wasFull = await disk.during(write, JSON.parse(fullness) as Fullness, () =>
    (async () => work(early ?? (await run.open(path)), done))().catch(() => {}),
  );
  await verify(path, done.steps).catch((error: unknown) => console.log(`write ${write}: ${errorMessage(error)}`));
  rmSync(path, { recursive: true });
  if (wasFull) continue;
  console.log(done.steps === run.steps.length ? `${write} runs` : "it fails on a disk with room");
  break;
}
