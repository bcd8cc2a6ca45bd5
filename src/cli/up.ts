/** `rutile up`: a PD and stores on this machine, each a process. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Command, Option } from "commander";
import { type FlagValue, hasOwnSecret } from "../base/config/index.js";
import { PD_PORT, PORT_MAX, STATUS_PORT, STORE_PORT, TikvError } from "../base/index.js";
import type { UpOptions, UpOutput } from "../node/index.js";
import { addFlags, type GeneralFlags, STORES_MAX, UP_DIR_DEFAULT, wholeNumber } from "./flags.js";
import { certificateFolderOf, claimCertificateFolder } from "./own_keys.js";
import { prepare, runOptions } from "./prepare.js";
import { upBlock } from "./ready_block.js";
import { listOption } from "./repeats.js";

interface UpFlags extends GeneralFlags {
  readonly stores: number;
  readonly pds: number;
  readonly basePort?: number;
  readonly labels: readonly string[];
  readonly testApi?: number;
  readonly tls?: boolean;
}

const CERTIFICATES = { hosts: ["localhost", "127.0.0.1"], clients: ["client"], days: 825 };
const PDS_MAX = 7;

const HELP = `
Examples:
  rutile up                               three stores that replicate, data in ${UP_DIR_DEFAULT}
  rutile up --memory --base-port 0        a temporary cluster on free ports
  rutile up --base-port 9000              PD on 9000, stores from 9001 on, status from 9021 on
  rutile up --tls                         the same, with all connections encrypted
  rutile up --pds 3                       three PDs; an additional process stands in for their etcd
  rutile up --labels zone=z1 --labels zone=z2 --labels zone=z3
  rutile ctl stores                       in another terminal: list the stores

Without --base-port: PD on ${PD_PORT}, stores from ${STORE_PORT} on, status from ${STATUS_PORT} on.
Each region has as many replicas as there are stores, at most three (replication.max-replicas).
The cluster is reported ready once every region has all its replicas, so that it survives the loss of a store.
Each line of output begins with the name of its member. --config applies to every member, except for
addresses and directories. A second start with the same --data-dir continues with the same data.
A directory created by open() or rutile start is expanded: its store becomes the first, and the others copy its data.

When a store dies, its exit code and last lines are printed, and the others keep running. If no PD or
no store is left, the cluster stops with exit code 1. SIGTERM and SIGINT stop the stores, then PD,
and exit 0; a member that does not stop in time is killed. A second signal exits immediately.`;

/** Adds `up` to the program. */
export function registerUp(program: Command): void {
  const command = program
    .command("up")
    .description("run a cluster on this machine, with PD and each store in a separate process")
    .option("--stores <count>", "number of stores", wholeNumber(1, STORES_MAX), 3)
    .addOption(
      new Option("--pds <count>", "number of PDs; one of them is the leader")
        .argParser(wholeNumber(1, PDS_MAX))
        .default(1)
        .conflicts("testApi"),
    )
    .option("--base-port <port>", "first port; 0 = any free ports", wholeNumber(0, PORT_MAX - 50))
    .addOption(
      listOption("--labels <k=v,...>", "labels of one store; the stores cycle through the values", String).default([]),
    )
    .option("--tls", "encrypt all connections, with certificates that this command generates")
    .option(
      "--test-api <port>",
      "control server for fault injection, on loopback (see docs/guide/testing.md); 0 = any free port",
      wholeNumber(0, PORT_MAX),
    )
    .addHelpText("after", HELP)
    .action(() => up(command));
  addFlags(command, "up");
}

async function up(command: Command): Promise<void> {
  const flags: UpFlags = command.opts();
  const labels = flags.labels.map((value) => ({ flag: "--labels", key: "server.labels", value }));
  const tlsDir = flags.tls === true ? certificateDir(flags) : undefined;
  const config = await prepare(command, "start", "up", [...labels, ...tlsValues(tlsDir)]);
  if (config === undefined) return;
  if (flags.testApi !== undefined && hasOwnSecret(config)) {
    const text = "this system cannot tell local users apart, so all of them could use --test-api; add --insecure";
    throw new TikvError("RUTILE:Start:Insecure", text);
  }
  const inMemory = flags.memory === true || config.values["engine.binding"] === "memory";
  const options: UpOptions = {
    stores: flags.stores,
    dataDir: inMemory ? "" : (flags.dataDir ?? UP_DIR_DEFAULT),
    ports: portsFrom(flags.basePort),
    labels: flags.labels,
  };
  const { CHOSEN_KEYS, checkDemands, checkUpDir, dataState, runUp, stderrLines, wantsOthers, writeCertificates } =
    await import("../node/index.js");
  if (!inMemory) checkUpDir(options.dataDir, config.values["etcd.endpoints"].length > 0);
  const state = dataState("up", options.dataDir);
  const error = (text: string): void => console.error(`rutile: error: ${text}`);
  const text = "up runs its own cluster; remove join and initial-cluster, or use rutile start";
  const joining = { where: "up", text, members: ["pd"], isAboutFiles: false } as const;
  const unmet = wantsOthers(config.values) ? [...config.unmet, joining] : config.unmet;
  checkDemands(unmet, { pd: state, store: state }, { error });
  if (tlsDir !== undefined) {
    if (flags.memory !== true && claimCertificateFolder(flags.dataDir ?? UP_DIR_DEFAULT)) {
      const what = "the certificates in the data directory are deleted, because each copy of it had their keys";
      console.error(`rutile: warning: ${what}; give clients the new ones in ${tlsDir}`);
    }
    writeCertificates({ ...CERTIFICATES, dir: tlsDir });
  }
  const unused = [...config.given].filter((key) => CHOSEN_KEYS.has(key));
  if (unused.length > 0) {
    const keys = unused.join(", ");
    console.error(`rutile: warning: up chooses addresses and directories; not used: ${keys}`);
  }
  const output: UpOutput = {
    onLine: (name, line) => stderrLines().write(`[${name}] ${line}\n`),
    onNotice: (text) => stderrLines().write(`rutile: ${text}\n`),
    onReady: (info, seconds) => console.log(upBlock(info, seconds)),
  };
  const run = runOptions(command);
  if (flags.testApi === undefined) await runUp(config, { ...options, pds: flags.pds }, run, output);
  else {
    const { runTestUp } = await import("../testing/internal.js");
    await runTestUp(config, { ...options, port: flags.testApi }, run, output);
  }
}

/** Returns where the certificates are: in a lasting folder, or in one that goes with a cluster in memory. */
function certificateDir({ dataDir = UP_DIR_DEFAULT, memory }: UpFlags): string {
  if (memory !== true) return certificateFolderOf(dataDir);
  const dir = mkdtempSync(join(tmpdir(), "rutile-up-"));
  process.on("exit", () => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

/** Returns the configuration keys for the certificates in `dir`. */
function tlsValues(dir: string | undefined): FlagValue[] {
  if (dir === undefined) return [];
  const files = { "ca-path": "ca", "cert-path": "server", "key-path": "server-key" };
  return Object.entries(files).map(([key, name]) => ({
    flag: "--tls",
    key: `security.${key}`,
    value: join(dir, `${name}.pem`),
  }));
}

/** Returns the ports of `--base-port`; undefined: TiKV's. */
function portsFrom(base: number | undefined): UpOptions["ports"] {
  if (base === 0) return { pd: 0, store: () => 0, status: () => 0 };
  if (base === undefined) {
    return { pd: PD_PORT, store: (i) => STORE_PORT + i, status: (i) => STATUS_PORT + i };
  }
  return { pd: base, store: (i) => base + 1 + i, status: (i) => base + 1 + STORES_MAX + i };
}
