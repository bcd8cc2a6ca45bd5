/** `rutile ctl operator`: what PD does to Regions, why, and operators on request. */
import { type Command, InvalidArgumentError } from "commander";
import { toHex } from "../../base/index.js";
import type { PdClient } from "../../pd_client/index.js";
import { askPd, checkOwnPd } from "../../tools/import_export/index.js";
import { idOf, spelledKeyOf } from "./arguments.js";
import { boundariesAt } from "./boundaries.js";
import type { CtlContext } from "./context.js";
import { sendToPd } from "./http.js";
import { type KindFlags, TXN_HELP } from "./kind.js";
import type { Row } from "./output.js";

interface OperatorJson {
  readonly region_id: number;
  readonly desc: string;
  /** Where these two are PD's numbers, their names stand beside them. */
  readonly kind: string | number;
  readonly status: string | number;
  readonly kind_name?: string;
  readonly status_name?: string;
  readonly reason: string;
  readonly steps: readonly string[];
  readonly current_step: number;
  readonly seconds: number;
}

interface ReasonJson {
  readonly region_id: number;
  readonly checker: string;
  readonly reason: string;
  readonly seconds: number;
}

type MakeBody = (
  args: readonly string[],
  name: string,
  region: number,
  locate: (keys: readonly Uint8Array[]) => Promise<readonly Uint8Array[]>,
) => object | Promise<object>;

/** Takes exactly the stores named; `keys` are the fields of the request. */
function stores(...keys: readonly string[]): MakeBody {
  return (args, name) => {
    if (args.length !== keys.length) {
      throw new InvalidArgumentError(`${name} takes ${keys.length} stores, not ${args.length}`);
    }
    return Object.fromEntries(keys.map((key, at) => [key, idOf(args[at] as string)]));
  };
}

/** The operators of `operator add`, and how the arguments after the Region become the request. */
const ADD: Readonly<Record<string, MakeBody>> = {
  "transfer-leader": stores("to_store_id"),
  "add-peer": stores("store_id"),
  "add-learner": stores("store_id"),
  "remove-peer": stores("store_id"),
  "transfer-peer": stores("from_store_id", "to_store_id"),
  "transfer-region": (args) => ({ to_store_ids: args.map((arg) => idOf(arg)) }),
  "split-region": async (keys, _name, _region, locate) => ({
    policy: keys.length > 0 ? "usekey" : "approximate",
    keys: (await locate(keys.map(spelledKeyOf))).map(toHex),
  }),
  "merge-region": (args, name, region) => {
    if (args.length !== 1) {
      throw new InvalidArgumentError(`${name} takes the region to merge into, and nothing else`);
    }
    return { source_region_id: region, target_region_id: idOf(args[0] as string) };
  },
  "scatter-region": stores(),
};

function operatorRow(operator: OperatorJson): Row {
  return {
    region: operator.region_id,
    operator: operator.desc,
    kind: operator.kind_name ?? operator.kind,
    status: operator.status_name ?? operator.status,
    step: `${Math.min(operator.current_step + 1, operator.steps.length)}/${operator.steps.length}`,
    now: operator.steps[operator.current_step],
    seconds: operator.seconds.toFixed(1),
    reason: operator.reason === "" ? undefined : operator.reason,
  };
}

/** Asks for what only Rutile's PD tells about operators: their steps as objects, and reasons. */
async function askDetails(pd: PdClient, command: string, path: string): Promise<unknown> {
  await checkOwnPd(pd, `operator ${command}`, "use `pd-ctl operator`");
  return askPd(pd, "GET", path);
}

/** Adds `operator` to `ctl`. */
export function addOperatorCommands(ctl: Command, context: CtlContext): void {
  const operator = ctl.command("operator").description("shows and changes what PD is doing with Regions");
  const list = (command: string, path: string) => () =>
    context.withPd(async (pd) => {
      const found = (await askDetails(pd, command, `${path}?object=true`)) as OperatorJson[];
      return found.map(operatorRow);
    });
  operator
    .command("list", { isDefault: true })
    .description("lists the operators in progress")
    .action(list("list", "operators"));
  operator
    .command("history")
    .description("lists finished operators and their outcomes")
    .action(list("history", "operators/records"));
  operator
    .command("why")
    .description("explains why Regions that need an operator have none")
    .action(() =>
      context.withPd(async (pd) => {
        const found = (await askDetails(pd, "why", "operators/reasons")) as ReasonJson[];
        return found.map(({ checker, reason, region_id, seconds }) => ({
          region: region_id,
          checker,
          reason,
          seconds: seconds.toFixed(1),
        }));
      }),
    );
  operator
    .command("show")
    .description("shows the steps of a Region's current or most recent operator")
    .argument("<region>", "region id", idOf)
    .action((region: number) =>
      context.withPd(async (pd) => {
        const path = `operators/${region}?object=true`;
        const shown = (await askDetails(pd, "show", path)) as OperatorJson;
        return shown.steps.map((step, at) => ({
          step: at + 1,
          what: step,
          state: at < shown.current_step ? "done" : at === shown.current_step ? shown.status : undefined,
        }));
      }),
    );
  operator
    .command("add")
    .description(`adds an operator: ${Object.keys(ADD).join(", ")}`)
    .argument("<name>")
    .argument("<region>", "region id", idOf)
    .argument(
      "[args...]",
      "the store ids that the operator needs; for a split, the keys (strings, " +
        "0x… or arrays); for a merge, the adjacent Region",
    )
    .option("--txn", `a split at ${TXN_HELP}`)
    .option("--no-txn", "split at raw keys")
    .action((name: string, region: number, args: readonly string[], flags: KindFlags) =>
      sendToPd(context, "POST", async (pd) => {
        const make = Object.hasOwn(ADD, name) ? ADD[name] : undefined;
        if (make === undefined) throw new InvalidArgumentError(`no operator ${name}`);
        const own = await make(args, name, region, (keys) => boundariesAt(context, pd, keys, flags));
        const body = { name, region_id: region, ...own };
        return { path: "operators", body };
      }),
    );
  operator
    .command("cancel")
    .description("cancels the operator of a Region")
    .argument("<region>", "region id", idOf)
    .action((region: number) => sendToPd(context, "DELETE", async () => ({ path: `operators/${region}` })));
}
