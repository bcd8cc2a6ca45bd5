/** `rutile pd`: the placement driver. */
import type { Command } from "commander";
import { addFlags } from "./flags.js";
import { prepare, runOptions } from "./prepare.js";

const HELP = `
Examples, with the secret in RUTILE_SECRET (see rutile secret):
  rutile pd --name pd-1 --client-urls http://10.0.0.1:2379 --data-dir /var/lib/rutile-pd
  rutile pd --name pd-2 --client-urls http://10.0.0.2:2379 --data-dir /var/lib/rutile-pd --join 10.0.0.1
  rutile pd --name pd-1 --client-urls http://10.0.0.1:2379 --etcd-endpoints 10.0.1.1:2379,10.0.1.2:2379`;

/** Adds `pd` to the program. */
export function registerPd(program: Command): void {
  const command = program
    .command("pd")
    .description("run the placement driver")
    .option("--move-to-etcd", "move the data of a stopped PD from --data-dir to --etcd-endpoints and exit")
    .addHelpText("after", HELP)
    .action(() => pd(command));
  addFlags(command, "pd");
}

async function pd(command: Command): Promise<void> {
  const config = await prepare(command, "pd");
  if (config === undefined) return;
  const { movePdToEtcd, runPd } = await import("../node/index.js");
  if (command.getOptionValue("moveToEtcd") !== true) return runPd(config, runOptions(command));
  const records = await movePdToEtcd(config.values);
  console.log(`rutile: PD's data is in etcd (${records} records copied); start without --move-to-etcd`);
}
