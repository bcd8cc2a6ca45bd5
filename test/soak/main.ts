/** `npm run soak`: the simulator and a cluster of processes, side by side. See docs/contributing.md. */
import { parseArgs } from "node:util";
import { headCommit } from "../support/commit.js";
import { tidbPresent } from "../support/tidb/server.js";
import { type Lane, Ledger } from "./ledger.js";
import { soakProcesses } from "./processes.js";
import { soakSimulator } from "./simulator.js";

const USAGE = `npm run soak -- [--minutes 60] [--only simulator|processes] [--ledger FILE]
                [--engine auto] [--think-ms 20] [--no-sql]`;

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
        engine: { type: "string", default: "auto" },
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
if (lanes.length === 0) refuse(`there is no lane "${flags.only}"`);
const thinkMs = amountOf("think-ms");
const stopMs = performance.now() + amountOf("minutes") * 60_000;
const ledger = new Ledger(flags.ledger, headCommit());

function run(lane: Lane): Promise<void> {
  if (lane === "simulator") return soakSimulator(ledger, stopMs);
  const hasSql = !flags["no-sql"] && tidbPresent();
  return soakProcesses(ledger, stopMs, { engine: flags.engine, hasSql, thinkMs });
}

await Promise.all(lanes.map(run));
for (const lane of lanes) console.log(ledger.summary(lane));
// After a failure, SQL clients would go on trying to log in.
process.exit(ledger.failures === 0 ? 0 : 1);
