/** `rutile ctl pd recover`: a new directory for a PD whose data is lost, from what the stores know. */
import type { Command } from "commander";
import { idOf } from "../ctl/arguments.js";
import type { CtlContext } from "../ctl/context.js";
import { withDebug } from "../ctl/debug_client.js";
import { listOption } from "../repeats.js";

const HELP = `
No PD of the cluster may be running. The command only reads the stores. Afterwards, start PD on the new directory.

Example:
  rutile ctl pd recover --data-dir /var/lib/rutile/pd 10.0.0.2:20160 10.0.0.3:20160 --lost 5`;

const DATA_DIR = "--data-dir <dir>";

const NOT_RECOVERED =
  "not recovered: configuration changes, schedulers, placement rules, " +
  "labels, keyspaces, GC barriers, keys of the etcd API";

/** Adds `pd recover` to `ctl`. */
export function addRecoverCommand(ctl: Command, context: CtlContext): void {
  ctl
    .command("pd")
    .description("rebuilds a placement driver whose data is lost")
    .command("recover")
    .description("rebuilds PD's data from the stores")
    .argument("<store...>", "for each store: host:port if it is running, otherwise its data directory")
    // For the help: the value arrives at the flag of ctl that has the same name.
    .option(DATA_DIR, "the new directory of PD (required)")
    .addOption(listOption("--lost <id>", "a store that is permanently lost", idOf).default([]))
    .addHelpText("after", HELP)
    .action((stores: string[], { lost }: { lost: number[] }, command: Command) => {
      const dataDir = context.takeDataDir() ?? command.error(`error: required option '${DATA_DIR}' not specified`);
      return withDebug(context, async (debug) => {
        const [{ factsOf }, { rebuildPd }] = await Promise.all([import("./facts.js"), import("./rebuild.js")]);
        const engine = context.engine();
        const facts = await Promise.all(stores.map((store) => factsOf(store, debug, engine)));
        const row = await rebuildPd({ dataDir, ...engine }, facts, lost, Date.now());
        context.note(NOT_RECOVERED);
        return [row];
      });
    });
}
