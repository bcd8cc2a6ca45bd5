/** How long clients wait when the host with the leaders of the Regions, of PD and of etcd is lost. */
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "../../src/base/index.js";
import { positive } from "../goals/options.js";
import { type BenchContext, type Flags, type Report, UsageError } from "../harness.js";
import { figure } from "../server/support/loads.js";
import { CLIENTS } from "./support/clients.js";
import { HOSTS } from "./support/cluster.js";
import { FAULTS, type FaultName } from "./support/faults.js";
import { canRun, chosen, serverOf } from "./support/options.js";
import { gapTable, runText } from "./support/table.js";
import { Trial, type TrialOptions, type TrialResult } from "./support/trial.js";

const USUAL = {
  real: { rows: "freeze,cut,deaf,fsync,kill,restart", rounds: 5 },
  smoke: { rows: "kill", rounds: 1 },
};
/** Hosts that have joined reach each other without proxies, and nobody else reaches their etcd. */
const OF_HOSTS = {
  faults: { freeze: FAULTS.freeze, kill: FAULTS.kill, restart: FAULTS.restart },
  clients: "write,read,txn,watch",
};
const PATIENCE_SECONDS = 45;
/** Runs side by side begin this far apart, so that their elections do not compete for processors. */
const STAGGER_MS = 4000;

interface Run extends TrialResult {
  readonly fault: FaultName;
}

function trialOptions(flags: Flags): TrialOptions {
  const clients = chosen("clients", flags.clients ?? (flags.hosts ? OF_HOSTS.clients : "all"), CLIENTS);
  if (flags.hosts && clients.includes("etcd"))
    throw new UsageError("with --hosts no client reaches etcd; name others with --clients");
  return {
    joinedHosts: flags.hosts ? HOSTS.length : undefined,
    program: serverOf(flags),
    clients: clients.filter((name) => !name.startsWith("go_") || canRun(name, "go")),
    regions: positive("regions", flags.regions ?? 1),
    sleep: flags.awake === true ? "off" : "awaited",
    patienceMs: positive("seconds", flags.seconds ?? PATIENCE_SECONDS) * 1000,
  };
}

/** No fault comes before all clusters have started. A run that breaks does not end the others. */
function runSideBySide(faults: readonly FaultName[], options: TrialOptions): Promise<Run[]> {
  const trials = faults.map((fault) => {
    const trial = new Trial(FAULTS[fault].prepare(), options);
    return { fault, trial, started: trial.start() };
  });
  const quiet = Promise.allSettled(trials.map(({ started }) => started));
  return Promise.all(
    trials.map(async ({ fault, started, trial }, at) => {
      const result = await Promise.all([started, quiet])
        .then(() => sleep(at * STAGGER_MS))
        .then(() => trial.measure())
        .catch(
          (error): TrialResult => ({
            outcomes: new Map(),
            asleep: 0,
            findings: [`the run broke: ${errorMessage(error)}`],
          }),
        );
      const asleep = options.regions > 1 ? `, ${result.asleep} Regions asleep` : "";
      console.log(`${fault}${asleep}: ${runText(result)}`);
      await trial.close();
      return { fault, ...result };
    }),
  );
}

/** Bench entry. */
export async function run({ flags = {}, mode }: BenchContext): Promise<Report[]> {
  const named = flags.hosts
    ? chosen("rows", flags.rows ?? "all", OF_HOSTS.faults)
    : chosen("rows", flags.rows ?? USUAL[mode].rows, FAULTS);
  const faults = named.filter((name) => name !== "fsync" || canRun(name, "cc"));
  const rounds = positive("rounds", flags.rounds ?? USUAL[mode].rounds);
  const parallel = positive("parallel", flags.parallel ?? 1);
  const options = trialOptions(flags);
  if (!canRun("failover/gaps", "etcd")) return [];

  console.log("each run: longest gap in s/slowest call in s/failed calls");
  const waiting = Array.from({ length: rounds }, () => faults).flat();
  const done: Run[] = [];
  while (waiting.length > 0) done.push(...(await runSideBySide(waiting.splice(0, parallel), options)));

  const rows = faults
    .flatMap((fault) =>
      options.clients.map((client) => {
        const ofFault = done.filter((it) => it.fault === fault);
        return {
          fault,
          client,
          runs: ofFault.flatMap(({ outcomes }) => outcomes.get(client) ?? []),
        };
      }),
    )
    .filter(({ runs }) => runs.length > 0);
  console.log(`\nmedian (worst); runs: ${rounds}, Regions: ${options.regions}\n${gapTable(rows)}`);
  const findings = done.flatMap((it) => it.findings.map((text) => `FAIL ${it.fault}: ${text}`));
  console.log(findings.join("\n") || "No acknowledged write is lost or doubled.");
  if (findings.length > 0) process.exitCode = 1;
  return rows.map(({ client, fault, runs }) => {
    const gaps = runs.map(({ gapMs }) => gapMs);
    return figure(`${fault}, ${client}`, "longest gap", gaps, "-", "ms", "lower");
  });
}
