/** The lane of the simulator: new seeds, with the workloads in turn. */
import { constants } from "node:os";
import { flagsOf, replayCommand } from "../sim/draw/draw.js";
import { workloadOf } from "../sim/draw/workloads.js";
import { isFailure, runInChild } from "../sim/gates/fleet.js";
import { failedLine, type Ledger } from "./ledger.js";

/** Runs one seed at least. */
export async function soakSimulator(ledger: Ledger, stopMs: number): Promise<void> {
  const lane = "simulator";
  do {
    const seed = ledger.nextSeed(lane);
    const kind = workloadOf(BigInt(seed));
    const args = flagsOf(kind);
    const workload = Object.keys(kind).join(" ") || "raw";
    // Simulated time can wait; the timeouts of real processes cannot.
    const priority = constants.priority.PRIORITY_LOW;
    const crashed = {
      seed: `${seed}`,
      checker: "",
      failure: "the simulator ended without a report",
    };
    const [line = crashed] = await runInChild(seed, seed + 1, { args, priority }).catch(() => []);
    if (isFailure(line)) {
      const replay = replayCommand(BigInt(seed), kind);
      ledger.add(failedLine(lane, seed, `${replay}: ${line.failure}`));
    } else {
      const { acknowledged, faults, simulatedSeconds: seconds } = line;
      ledger.add({ lane, seed, seconds, acknowledged: { [workload]: acknowledged }, faults });
    }
  } while (performance.now() < stopMs);
}
