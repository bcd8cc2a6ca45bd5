/** `rutile ctl host`: retires a host with all its roles, and goes on after the loss of several. */
import type { Command } from "commander";
import { countFrom } from "../ctl/arguments.js";
import type { CtlContext } from "../ctl/context.js";

const REMOVE_HELP = `
Moves the host's replicas and its vote to other hosts, or drops them if no other host can take them.
If the host is running, it then exits with code 0. The command refuses to remove a host if data or a majority
would be lost. If the command is interrupted, run it again.

Example:
  rutile ctl --pd 10.0.0.1 host remove 10.0.0.3`;

const RECOVER_HELP = `
Specify a surviving host with --pd. Without --yes, the command only reports what may be lost.
If a lost host can still be started, start it instead. If the command is interrupted, run it again.

Example:
  rutile ctl --pd 10.0.0.1 host recover`;

const WAIT_HELP = "how long to wait; the removal continues afterwards";

/** Adds the commands to `ctl`. */
export function addHostCommands(ctl: Command, context: CtlContext): void {
  const host = ctl.command("host").description("removes hosts, and recovers from the loss of several");
  host
    .command("remove")
    .description("retires a live or dead host with its stores, its PD and its etcd member")
    .argument(
      "<address>",
      "the host's name, its IP address or the name of its PD; add PD's " +
        "port if several hosts share the name or address",
    )
    .option("--wait <seconds>", WAIT_HELP, countFrom(1), 3600)
    .addHelpText("after", REMOVE_HELP)
    .action((address: string, { wait }: { wait: number }) =>
      context.withPd(async (pd) => (await import("./remove.js")).removeHost(context, pd, address, wait * 1000)),
    );
  host
    .command("recover")
    .description("recovers the cluster after the permanent loss of a majority of its hosts")
    .option("--yes", "confirm, and accept the data loss")
    .addHelpText("after", RECOVER_HELP)
    .action(({ yes }: { yes?: true }) =>
      context.guard(() =>
        context.usePd(async (pd) => (await import("./recover.js")).recoverHosts(context, pd, yes === true)),
      ),
    );
}
