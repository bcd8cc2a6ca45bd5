/** `rutile ctl config`: PD's configuration, for good or for a time, and that of running stores. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { PD_FIELDS, TIKV_FIELDS } from "../../../base/config/index.js";
import type { PdClient } from "../../../pd_client/index.js";
import { askPd, checkOwnPd, unlessMissing } from "../../../tools/import_export/index.js";
import { countFrom, type Pairs, pairsOf } from "../arguments.js";
import type { CtlContext } from "../context.js";
import { sendToPd } from "../http.js";
import type { Row } from "../output.js";
import { changeStores, type StoreChoice, showStores, storeChoiceOf } from "./stores.js";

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

/** PD writes its switches in quotes; --json shows them as booleans. TiKV's PD also has tables among its values. */
function unquoted(value: Row[string]): Row[string] {
  const isNested = typeof value === "object" && (!Array.isArray(value) || value.some((it) => typeof it === "object"));
  if (isNested) return JSON.stringify(value);
  return value === "true" || value === "false" ? value === "true" : value;
}

async function show(pd: PdClient): Promise<Row[]> {
  const all = (await askPd(pd, "GET", "config")) as Record<string, Row>;
  return ["gc", "replication", "schedule"].flatMap((section) =>
    Object.entries(all[section] ?? {}).map(([key, value]) => ({
      key: `${section}.${key}`,
      value: unquoted(value),
    })),
  );
}

async function endTemporary(pd: PdClient): Promise<Row[]> {
  await checkOwnPd(pd, "config end-temporary", "that PD does not list temporary values, so wait for them to expire");
  const values = await temporaryValues(pd);
  const body = Object.fromEntries(values.map(({ key, value }) => [key, value]));
  if (values.length > 0) await askPd(pd, "POST", "config?ttlSecond=0", body);
  return values.map(({ key, value }) => ({ key, ended: value }));
}

/** Refuses a key of stores that would go to PD, with the way to its place. */
function checkKeysOfPd(changes: Pairs): void {
  const isOfStores = ([key]: Pairs[number]): boolean =>
    Object.hasOwn(TIKV_FIELDS, key) && !Object.hasOwn(PD_FIELDS, key);
  const [key] = changes.find(isOfStores) ?? [];
  if (key !== undefined) throw new InvalidArgumentError(`${key} is a store setting: add --store all, or --store ID`);
}

interface SetOptions {
  readonly store?: StoreChoice;
  readonly ttl?: number;
  readonly persist: boolean;
}

function set(context: CtlContext, changes: Pairs, { persist, store, ttl }: SetOptions): Promise<void> {
  const body = Object.fromEntries(changes);
  if (store !== undefined) return changeStores(context, store, body, persist);
  return sendToPd(context, "POST", async () => {
    if (!persist) throw new InvalidArgumentError("--no-persist needs --store; for PD, use --ttl");
    checkKeysOfPd(changes);
    return { path: ttl === undefined ? "config" : `config?ttlSecond=${ttl}`, body };
  });
}

/** Adds `config` to `ctl`. */
export function addConfigCommands(ctl: Command, context: CtlContext): void {
  const config = ctl.command("config").description("shows or changes the configuration of PD and of running stores");
  const storeOption = (what: string): Option =>
    new Option("--store <id>", `${what}: an id, or "all"`).argParser(storeChoiceOf);
  config
    .command("show", { isDefault: true })
    .description("shows the settings and their values")
    .addOption(storeOption("the settings that these stores can change at runtime"))
    .action(({ store }: { store?: StoreChoice }) =>
      store === undefined ? context.withPd(show) : showStores(context, store),
    );
  config
    .command("set")
    .description("changes settings persistently, across restarts")
    .argument("<changes...>", "key=value, such as replication.max-replicas=5", pairsOf)
    .addOption(storeOption("change these stores instead of PD").conflicts("ttl"))
    .option("--no-persist", "with --store: only until the store restarts")
    .option(
      "--ttl <seconds>",
      "apply the change only for this long, after which PD's permanent values apply again",
      countFrom(1),
    )
    .action((changes: Pairs, options: SetOptions) => set(context, changes, options));
  config
    .command("reset")
    .description("resets store settings to their configured values")
    .argument("<keys...>", "settings that were changed")
    .addOption(storeOption("the stores").makeOptionMandatory())
    .action((keys: string[], { store }: { store: StoreChoice }) =>
      changeStores(context, store, Object.fromEntries(keys.map((key) => [key, null])), true),
    );
  config
    .command("end-temporary")
    .description("removes all temporary values, such as those left by a failed restore")
    .action(() => context.withPd(endTemporary));
}
