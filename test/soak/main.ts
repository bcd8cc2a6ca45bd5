/**
 * `npm run soak`: the simulator and a cluster of processes side by side, and then the whole matrix of tests. See
 * test/CONTRIBUTING.md.
 *
 * The cluster runs in each key mode, with lost messages, slow links and merges besides the faults of txn_soak.ts. With
 * Go, SQL and client-go are added, whose histories porcupine checks. The soak fails if memory, files, handles or
 * timers grow, which takes 15 rounds to judge: choose one key mode with --modes, and run it for an hour. It resumes
 * from build/soak.jsonl. After --minutes it runs new seeds of engine/cliffs_test, and the matrix.
 */
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { headCommit } from "../support/commit.js";
import { librocksdbLoads } from "../support/engine/librocksdb.js";
import { buildGo, ROOT } from "../support/interop.js";
import { KEY_MODE_NAMES } from "../support/key_modes.js";
import { hasProgram } from "../support/requires.js";
import { tidbPresent } from "../support/tidb/server.js";
import { type Lane, Ledger } from "./ledger.js";
import { soakProcesses } from "./processes.js";
import { soakSimulator } from "./simulator.js";

const USAGE = `npm run soak -- [--minutes 60] [--only simulator|processes|matrix] [--ledger FILE]
                [--modes V1,V1TTL,V2] [--engine NAME] [--think-ms 20] [--no-sql]`;

const CLIFF_SEEDS = 300;

function refuse(problem: string): never {
  console.error(`${problem}\n${USAGE}`);
  process.exit(2);
}

function readFlags() {
  try {
    return parseArgs({
      options: {
        minutes: { type: "string", default: "60" },
        only: { type: "string" },
        ledger: { type: "string", default: "build/soak.jsonl" },
        modes: { type: "string", default: KEY_MODE_NAMES.join() },
        engine: { type: "string" },
        "think-ms": { type: "string", default: "20" },
        "no-sql": { type: "boolean", default: false },
      },
    }).values;
  } catch (error) {
    return refuse((error as Error).message);
  }
}

const flags = readFlags();

function amountOf(name: "minutes" | "think-ms"): number {
  const amount = Number(flags[name]);
  return amount >= 0 ? amount : refuse(`--${name} takes a number from 0 on, not "${flags[name]}"`);
}

const lanes = (["simulator", "processes"] as const).filter((lane) => (flags.only ?? lane) === lane);
const hasMatrix = (flags.only ?? "matrix") === "matrix";
if (lanes.length === 0 && !hasMatrix) refuse(`there is no lane "${flags.only}"`);
const modes = flags.modes
  .split(",")
  .map((name) => KEY_MODE_NAMES.find((mode) => mode === name) ?? refuse(`there is no key mode "${name}"`));
const thinkMs = amountOf("think-ms");
const stopMs = performance.now() + amountOf("minutes") * 60_000;
const ledger = new Ledger(flags.ledger, headCommit());

/** Gives each key mode an equal share of the time. The bindings take turns, also from run to run. */
async function soakModes(): Promise<void> {
  const hasSql = !flags["no-sql"] && tidbPresent();
  const goHistory = hasProgram("go") ? await buildGo("current", "history") : undefined;
  const engines = librocksdbLoads() ? ["rocksdb", "librocksdb"] : ["rocksdb"];
  const first = ledger.nextSeed("processes");
  for (const [i, mode] of modes.entries()) {
    const engine = flags.engine ?? (engines[(first + i) % engines.length] as string);
    const shareMs = (stopMs - performance.now()) / (modes.length - i);
    const options = { mode, engine, goHistory, hasSql, thinkMs };
    await soakProcesses(ledger, performance.now() + shareMs, options);
  }
}

const run = (lane: Lane): Promise<void> => (lane === "simulator" ? soakSimulator(ledger, stopMs) : soakModes());

await Promise.all(lanes.map(run));
for (const lane of lanes) console.log(ledger.summary(lane));
/** Runs new seeds of the test that looks for costly reads, on both bindings. */
function findsCliffs(): boolean {
  const first = randomInt(2 ** 30);
  const env = { ...process.env, SEED: `${first}..${first + CLIFF_SEEDS}` };
  const args = ["build/js/test/run.js", "engine/cliffs_test"];
  return spawnSync(process.execPath, args, { cwd: ROOT, env, stdio: "inherit" }).status !== 0;
}

const hasCliffs = hasMatrix && findsCliffs();
const matrixFails = hasMatrix && spawnSync("bash", [".ci/run", "matrix"], { cwd: ROOT, stdio: "inherit" }).status !== 0;
// After a failure, SQL clients would go on trying to log in.
process.exit(ledger.failures === 0 && !hasCliffs && !matrixFails ? 0 : 1);
