/** `rutile start`: PD and a store in one process. */
import type { Command } from "commander";
import { startDirs } from "../base/config/index.js";
import { addFlags, type GeneralFlags, STORES_MAX, wholeNumber } from "./flags.js";
import { prepare, runOptions } from "./prepare.js";

const HELP = `
Examples:
  rutile start
  rutile start --data-dir data --host 10.0.0.1 --join 10.0.0.1,10.0.0.2,10.0.0.3 --secret-file secret
  rutile start --data-dir /tmp/d --pd-addr 127.0.0.1:0 --addr 127.0.0.1:0 --status-addr 127.0.0.1:0
  rutile start --data-dir data --stores 3
  rutile start --print-default-config > rutile.toml && rutile start --config rutile.toml

--stores helps if one store keeps a core busy. Each further store is a child process on the next two ports, and is
restarted if it dies. A lower number moves the data to the stores that stay, while all serve.

SIGTERM and SIGINT drain and exit 0; a second signal, a second or more later, exits immediately.
SIGHUP reopens the log file.`;

const STORES_HELP = "number of stores, which share the memory (default: as many as the directory has, or 1)";

/** Adds `start` to the program. */
export function registerStart(program: Command): void {
  const command = program
    .command("start")
    .description("run PD and a store in one process")
    .option("--stores <count>", STORES_HELP, wholeNumber(1, STORES_MAX))
    .addHelpText("after", HELP)
    .action(() => start(command));
  addFlags(command, "start");
}

async function start(command: Command): Promise<void> {
  const config = await prepare(command, "start");
  if (config === undefined) return;
  const flags: GeneralFlags & { readonly stores?: number } = command.opts();
  const { runStart } = await import("../node/index.js");
  await runStart(config, startDirs(config, flags.dataDir), runOptions(command), flags.stores);
}
