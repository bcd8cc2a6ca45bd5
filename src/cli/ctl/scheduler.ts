/** `rutile ctl scheduler`: what balances the cluster, and what empties or fills stores. */
import type { Command } from "commander";
import type { PdClient } from "../../pd_client/index.js";
import { askPd } from "../../tools/import_export/index.js";
import { countFrom, idOf, type Pairs, pairsOf } from "./arguments.js";
import { temporaryValues } from "./config/command.js";
import type { CtlContext } from "./context.js";
import { sendToPd } from "./http.js";
import type { Row } from "./output.js";

/** Returns a value as PD expects it in JSON: a number, true, false, a list, or text. */
function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

function settingRows(settings: unknown): Row[] {
  return Object.entries(settings as object).map(([setting, value]) => {
    return { setting, value: typeof value === "object" ? JSON.stringify(value) : String(value) };
  });
}

const YEAR_MS = 365 * 86_400_000;

/** BR's pauses last for thousands of years if it fails; their end says nothing. */
function until(time: string): string {
  return Date.parse(time) - Date.now() > YEAR_MS ? "for more than a year" : `until ${time}`;
}

/** Prints the schedulers, and below them what holds scheduling back, with the commands that end it. */
async function list(context: CtlContext, pd: PdClient): Promise<void> {
  const all = (await askPd(pd, "GET", "schedulers")) as string[];
  const pauses = (await askPd(pd, "GET", "schedulers?status=paused&timestamp=")) as {
    readonly name: string;
    readonly resume_at: string;
  }[];
  const temporary = await temporaryValues(pd);
  const isJson = context.options.json === true;
  context.print(
    all.map((name) => {
      const pause = pauses.find((paused) => paused.name === name);
      const state = pause === undefined ? "runs" : "paused";
      return { scheduler: name, state, ...(isJson && pause && { resumes_at: pause.resume_at }) };
    }),
  );
  const lines = [
    ...pauses.map(({ name, resume_at }) => {
      return `${name} is paused ${until(resume_at)}; to resume it: rutile ctl scheduler resume ${name}`;
    }),
    ...temporary.map(({ ends_at, key, value }) => `${key} is ${value} ${until(ends_at)}`),
    ...(temporary.length > 0 ? ["to end the temporary values: rutile ctl config end-temporary"] : []),
  ];
  if (lines.length > 0) context.printBelow(lines.join("\n"));
}

/** Adds `scheduler` to `ctl`. */
export function addSchedulerCommands(ctl: Command, context: CtlContext): void {
  const scheduler = ctl.command("scheduler").description("manages the schedulers that balance the cluster");
  const pause = (name: string, delay: number): Promise<void> =>
    sendToPd(context, "POST", async () => ({
      path: `schedulers/${encodeURIComponent(name)}`,
      body: { delay },
    }));
  scheduler
    .command("list", { isDefault: true })
    .description("lists the schedulers, whether they are paused, and temporary settings")
    .action(() => context.guard(() => context.usePd((pd) => list(context, pd))));
  scheduler
    .command("add")
    .description("starts a scheduler, such as evict-leader-scheduler for a store")
    .argument("<name>", "name")
    .argument("[store]", "store id, for schedulers that empty or fill a store", idOf)
    .action((name: string, store: number | undefined) =>
      sendToPd(context, "POST", async () => ({
        path: "schedulers",
        body: { name, store_id: store },
      })),
    );
  scheduler
    .command("remove")
    .description("removes a scheduler, also across restarts of PD")
    .argument("<name>", "name")
    .action((name: string) =>
      sendToPd(context, "DELETE", async () => ({ path: `schedulers/${encodeURIComponent(name)}` })),
    );
  scheduler
    .command("config")
    .description("shows the settings of a scheduler, or changes some")
    .argument("<name>", "name")
    .argument("[changes...]", "key=value", pairsOf)
    .action((name: string, changes: Pairs | readonly [] = []) => {
      const path = `scheduler-config/${encodeURIComponent(name)}`;
      return changes.length === 0
        ? context.withPd(async (pd) => settingRows(await askPd(pd, "GET", `${path}/list`)))
        : sendToPd(context, "POST", async () => ({
            path: `${path}/config`,
            body: Object.fromEntries(changes.map(([key, value]) => [key, jsonOf(value)])),
          }));
    });
  scheduler
    .command("describe")
    .description("shows what a scheduler is doing")
    .argument("<name>", "name")
    .action((name: string) =>
      context.withPd(async (pd) => {
        const path = `schedulers/diagnostic/${encodeURIComponent(name)}`;
        const { status, summary } = (await askPd(pd, "GET", path)) as Record<string, string>;
        return [{ scheduler: name, status, summary: summary || undefined }];
      }),
    );
  scheduler
    .command("pause")
    .description("pauses one scheduler, or all schedulers")
    .argument("<name>", 'name, or "all"')
    .argument("<seconds>", "duration of the pause", countFrom(0))
    .action(pause);
  scheduler
    .command("resume")
    .description("resumes one scheduler, or all schedulers")
    .argument("<name>", 'name, or "all"')
    .action((name: string) => pause(name, 0));
}
