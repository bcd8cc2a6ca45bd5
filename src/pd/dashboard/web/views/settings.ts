/** The configuration in effect, of PD and of each store. */

import { h } from "../dom.js";
import { storeName } from "../names.js";
import { hrefOf, type View } from "../page.js";
import { asking, type Column, choice, storeProblems, table, withAddresses } from "../parts.js";
import type { ConfigJson, Settings } from "../types.js";

type Setting = readonly [name: string, value: string];

let config: ConfigJson | undefined;

/** Returns nested tables as one list of dotted names. */
function flat(settings: Settings, prefix = ""): Setting[] {
  return Object.entries(settings).flatMap(([name, value]): Setting[] => {
    const isTable = typeof value === "object" && value !== null && !Array.isArray(value);
    if (isTable) return flat(value as Settings, `${prefix}${name}.`);
    return [[prefix + name, typeof value === "string" ? value : JSON.stringify(value)]];
  });
}

const COLUMNS: readonly Column<Setting>[] = [
  { title: "Setting", cell: ([name]) => h("code", {}, name) },
  {
    title: "Value",
    cell: ([, value]) => (value === "" ? "–" : h("bdi", {}, withAddresses(value))),
  },
];

export const SETTINGS: View = {
  title: "Settings",
  everyMs: 15_000,
  async load(page) {
    config = await page.get<ConfigJson>("config");
  },
  draw(page) {
    if (config === undefined) return asking("PD and the stores");
    const chosen = page.query.get("of") ?? "pd";
    const typed = page.query.get("find") ?? "";
    const members = [["pd", "PD"], ...config.stores.map(({ id }) => [String(id), storeName(id)])] as const;
    const links = members.map(([of = "", text = ""]) => ({
      text,
      href: hrefOf("settings", { of, find: typed }),
      isChosen: of === chosen,
    }));
    const store = config.stores.find(({ id }) => String(id) === chosen);
    const shown = flat(chosen === "pd" ? config.pd : (store?.value ?? {}));
    const part = typed.toLowerCase();
    const fitting = shown.filter((setting) => setting.join(" ").toLowerCase().includes(part));
    const none = store?.problem === undefined ? "No setting contains this." : "The store has not sent its settings.";
    const oninput = (event: Event): void => {
      page.query.set("find", (event.currentTarget as HTMLInputElement).value);
      page.draw();
      // A letter is neither a step for the back button nor a reason to ask all stores again.
      page.replaceAddress(hrefOf("settings", Object.fromEntries(page.query)));
    };
    return [
      h(
        "div",
        { class: "controls" },
        choice("Of", links),
        h("label", {}, "Containing", h("input", { type: "search", value: typed, oninput, placeholder: "gc, log …" })),
      ),
      store !== undefined && storeProblems([store]),
      table("Settings", COLUMNS, fitting, ([name]) => name, none),
    ];
  },
};
