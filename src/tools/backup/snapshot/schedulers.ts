/** Which of PD's schedulers run, and their settings. */
import { isJsonObject, type JsonObject } from "../../../base/index.js";
import type { PdClient } from "../../../pd_client/index.js";
import { askPd, unlessMissing } from "../../import_export/index.js";
import type { Attempt, LeaveOut } from "./notes.js";

/** The settings of each scheduler that runs, by its name. */
export type Schedulers = Readonly<Record<string, JsonObject>>;

/** These name stores, and a restored cluster has other stores. */
const OF_STORES = ["evict-leader-scheduler", "grant-leader-scheduler"];
const SETTING_OF_STORES = "evict-stores";

async function namesOf(pd: PdClient, query = ""): Promise<readonly string[]> {
  return ((await askPd(pd, "GET", `schedulers${query}`)) as string[] | null) ?? [];
}

async function settingsOf(pd: PdClient, name: string): Promise<JsonObject> {
  // PD refuses to list the settings of a scheduler that has none.
  const shown = await unlessMissing(askPd(pd, "GET", `scheduler-config/${name}/list`));
  if (Array.isArray(shown)) return { roles: shown };
  if (!isJsonObject(shown)) return {};
  const { [SETTING_OF_STORES]: _, ...settings } = shown;
  return settings;
}

export async function readSchedulers(pd: PdClient, leaveOut: LeaveOut): Promise<Schedulers> {
  const schedulers: Record<string, JsonObject> = {};
  for (const name of await namesOf(pd)) {
    if (OF_STORES.includes(name)) leaveOut(`${name}, which names stores of this cluster`);
    else schedulers[name] = await settingsOf(pd, name);
  }
  for (const name of await namesOf(pd, "?status=paused")) leaveOut(`the pause of ${name}`);
  return schedulers;
}

/** Removes, adds and configures schedulers until they are as `saved`. */
export async function restoreSchedulers(pd: PdClient, saved: Schedulers, attempt: Attempt): Promise<void> {
  const running = await namesOf(pd);
  for (const name of running) {
    if (Object.hasOwn(saved, name) || OF_STORES.includes(name)) continue;
    await attempt(`the removal of ${name}`, () => askPd(pd, "DELETE", `schedulers/${name}`));
  }
  for (const [name, settings] of Object.entries(saved)) {
    await attempt(name, async () => {
      if (!running.includes(name)) await askPd(pd, "POST", "schedulers", { name });
      if (JSON.stringify(await settingsOf(pd, name)) === JSON.stringify(settings)) return;
      await askPd(pd, "POST", `scheduler-config/${name}/config`, settings);
    });
  }
}
