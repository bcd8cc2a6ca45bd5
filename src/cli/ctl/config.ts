/** `rutile ctl config`: PD's configuration, for good or for a time. */
import type { Command } from "commander";
import type { PdClient } from "../../pd_client/index.js";
import { countFrom, type Pairs, pairsOf } from "./arguments.js";
import type { CtlContext } from "./context.js";
import { askPd, sendToPd, unlessMissing } from "./http.js";
import type { Row } from "./output.js";

export interface TemporaryValue {
  readonly key: string;
  readonly value: string;
  readonly ends_at: string;
}

/** Returns PD's values that end by themselves; none from a PD that does not list them. */
export async function temporaryValues(pd: PdClient): Promise<readonly TemporaryValue[]> {
  const layers = (await unlessMissing(askPd(pd, "GET", "config/layers"))) as
    | { readonly temporary_values?: readonly TemporaryValue[] }
    | undefined;
  return layers?.temporary_values ?? [];
}

async function show(pd: PdClient): Promise<Row[]> {
  const all = (await askPd(pd, "GET", "config")) as Record<string, Row>;
  return ["replication", "schedule"].flatMap((section) =>
    Object.entries(all[section] ?? {}).map(([key, value]) => ({ key: `${section}.${key}`, value })),
  );
}

async function endTemporary(pd: PdClient): Promise<Row[]> {
  const values = await temporaryValues(pd);
  const body = Object.fromEntries(values.map(({ key, value }) => [key, value]));
  if (values.length > 0) await askPd(pd, "POST", "config?ttlSecond=0", body);
  return values.map(({ key, value }) => ({ key, ended: value }));
}

/** Adds `config` to `ctl`. */
export function addConfigCommands(ctl: Command, context: CtlContext): void {
  const config = ctl.command("config").description("PD's configuration of scheduling");
  config
    .command("show", { isDefault: true })
    .description("keys and values")
    .action(() => context.withPd(show));
  config
    .command("set")
    .description("changes keys permanently, also across restarts")
    .argument("<changes...>", "key=value, such as replication.max-replicas=5", pairsOf)
    .option("--ttl <seconds>", "only for so long; then the permanent values return", countFrom(1))
    .action((changes: Pairs, { ttl }: { ttl?: number }) =>
      sendToPd(context, "POST", async () => ({
        path: ttl === undefined ? "config" : `config?ttlSecond=${ttl}`,
        body: Object.fromEntries(changes),
      })),
    );
  config
    .command("end-temporary")
    .description("ends all temporary values, such as those that a failed restore has left")
    .action(() => context.withPd(endTemporary));
}
