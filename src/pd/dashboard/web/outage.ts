/** Says that keys cannot be read, and which. It stands above every view. */
import { type Child, h } from "./dom.js";
import { storeName } from "./names.js";
import { hrefOf } from "./page.js";
import { boundary } from "./parts.js";
import { count, whole } from "./text.js";
import type { UnavailableJson } from "./types.js";

function isEverything({ ranges: [first] }: UnavailableJson): boolean {
  return first?.start === "" && first.end === "";
}

/** Returns the few words for the head of the dashboard. */
export function outageTitle(unavailable: UnavailableJson): string {
  return isEverything(unavailable) ? "Keys cannot be read" : "Some keys cannot be read";
}

function reasons({ regions, stores, withoutMajority }: UnavailableJson): Child {
  const link = (number: number, problem: string): Child => [
    h("a", { href: hrefOf("regions", { problem }) }, count(number, "Region")),
    number === 1 ? " has" : " have",
  ];
  const electing = regions - withoutMajority;
  return [
    withoutMajority > 0 &&
      h(
        "p",
        {},
        link(withoutMajority, "no-majority"),
        " no majority of replicas on the stores that run. ",
        "Start again, with the same data: ",
        stores.map((id, at) => [at > 0 && ", ", h("span", { class: "whole" }, storeName(id))]),
        ".",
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

export function outageNotice(unavailable: UnavailableJson): Child {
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
    reasons(unavailable),
  );
}
