/** Says that PD is silent, or which keys cannot be read, and what to do. It stands above every view. */
import { type Child, h } from "./dom.js";
import { isMissed, storeName } from "./names.js";
import { hrefOf } from "./page.js";
import { boundary, withAddresses, withCommands } from "./parts.js";
import { count, whole } from "./text.js";
import type { OverviewJson, StoreJson, UnavailableJson } from "./types.js";

/** The stores of `rutile up` are on PD's machine, and have no hosts to lose. */
const IF_GONE = " Only if the data is permanently lost, use `rutile ctl host recover`.";

function isEverything({ ranges: [first] }: UnavailableJson): boolean {
  return first?.start === "" && first.end === "";
}

/** Returns the few words for the head of the dashboard. */
export function outageTitle(unavailable: UnavailableJson): string {
  return isEverything(unavailable) ? "Keys cannot be read" : "Some keys cannot be read";
}

/** Only the stores of `rutile up` have names. */
export function areOfUp(stores: readonly StoreJson[]): boolean {
  return stores.some(({ name }) => name !== undefined);
}

/** Returns how to start stores that have ended. Commands stand between backticks. */
export function howToStart(stores: readonly StoreJson[]): string {
  const them = stores.length === 1 ? "it" : "them";
  const host = new Set(stores.map(({ group }) => group)).size === 1 ? "the host" : "each host";
  return areOfUp(stores)
    ? `To start ${them}, stop \`rutile up\` and run it again with the same \`--data-dir\`.`
    : `To start ${them}, use \`rutile start\` or \`rutile store\` on ${host} as before, with the same data.`;
}

/** `reason` is what the browser, or `rutile ctl dashboard`, has got in place of an answer. */
export function silenceNotice(reason: string): Child {
  const advice =
    "Start the server again, or check the network to it. If `rutile ctl dashboard` served this page and has ended, " +
    "run it again and open its new address. The dashboard keeps trying.";
  return h(
    "section",
    { id: "silence", class: "notice bad", role: "alert" },
    h("strong", {}, "PD does not answer: ", withAddresses(reason), "."),
    h("p", {}, withCommands(advice)),
  );
}

/** Names the lost stores that the notice of an outage does not. It stands in for a verdict that PD has not given. */
export function lossNotice({ regions, stores }: OverviewJson): Child {
  const lost = stores.filter(({ id }) => isMissed(id) && !regions.unavailable?.stores.includes(id));
  if (lost.length === 0) return undefined;
  const who = `${lost.map(({ id }) => storeName(id)).join(", ")} ${lost.length === 1 ? "does" : "do"}`;
  return h("p", { id: "loss", class: "notice bad" }, `${who} not answer. `, withCommands(howToStart(lost)));
}

function reasons({ regions, stores, withoutMajority }: UnavailableJson, all: readonly StoreJson[]): Child {
  const link = (number: number, problem: string): Child => [
    h("a", { href: hrefOf("regions", { problem }) }, count(number, "Region")),
    number === 1 ? " has" : " have",
  ];
  const lost = all.filter(({ id }) => stores.includes(id));
  const electing = regions - withoutMajority;
  return [
    withoutMajority > 0 &&
      h(
        "p",
        {},
        link(withoutMajority, "no-majority"),
        " no majority of replicas without ",
        stores.map((id, at) => [at > 0 && ", ", h("span", { class: "whole" }, storeName(id))]),
        ". ",
        withCommands(howToStart(lost) + (areOfUp(lost) ? "" : IF_GONE)),
      ),
    electing > 0 &&
      h(
        "p",
        {},
        link(electing, "no-leader"),
        " no leader. An election takes some seconds, if the stores can reach each other.",
      ),
  ];
}

export function outageNotice(unavailable: UnavailableJson, stores: readonly StoreJson[]): Child {
  const { ranges, rangesTotal } = unavailable;
  const items = ranges.map(({ end, start }) =>
    h("li", {}, "from ", boundary(start, "the first key"), " to ", boundary(end, "the last key")),
  );
  const more = rangesTotal - ranges.length;
  return h(
    "section",
    { id: "outage", class: "notice bad", role: "alert" },
    isEverything(unavailable)
      ? h("strong", {}, "Keys cannot be read or written: all of them, from the first to the last.")
      : [
          h("strong", {}, "These keys cannot be read or written:"),
          h("ul", {}, items, more > 0 && h("li", {}, `and ${whole(more)} more such ranges`)),
        ],
    reasons(unavailable, stores),
  );
}
