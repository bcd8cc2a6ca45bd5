/** What a view is, and what the dashboard gives to it. */
import type { Child } from "./dom.js";
import type { LoadJson, OverviewJson } from "./types.js";

/** A list repeats its parameter. */
export type Query = Readonly<Record<string, string | number | readonly string[] | undefined>>;

export interface Page {
  /** What follows the view's name in the address: filters and choices, so that links keep them. */
  readonly query: URLSearchParams;
  /** Undefined until the first answer. A view is not loaded before PD has been asked once. */
  readonly overview: OverviewJson | undefined;
  /** The stores' counters of the last minutes, oldest first. */
  readonly loads: readonly LoadJson[];
  /** Asks the server; rejects when it cannot answer, or when the user has gone on to something else. */
  get<T>(name: string, query?: Query): Promise<T>;
  /** Draws the view again, after a change of its own state. */
  draw(): void;
  /** Changes the address, with no step for the back button and no new load. */
  replaceAddress(href: string): void;
  /** Has the view loaded again within so many milliseconds, if it is not due by then anyway. */
  reloadIn(ms: number): void;
}

export interface View {
  readonly title: string;
  /** Milliseconds between two calls of `load`. */
  readonly everyMs: number;
  /** Asks for what `draw` shows. */
  load?(page: Page): Promise<void>;
  draw(page: Page): Child;
  /** Called after the document is up to date: paints canvases. */
  paint?(content: HTMLElement, page: Page): void;
}

/** Returns what the address names, with changes. */
export function queryWith({ query }: Page, changes: Query): Query {
  return { ...Object.fromEntries(query), ...changes };
}

/** Returns the text of a query, without the values that are undefined. */
export function queryText(query: Query): string {
  const pairs = Object.entries(query).flatMap(([name, value]) => [value ?? []].flat().map((each) => [name, `${each}`]));
  return new URLSearchParams(pairs).toString();
}

/** Returns the address of a view. Empty values are left out. */
export function hrefOf(view: string, query: Query = {}): string {
  const text = queryText(Object.fromEntries(Object.entries(query).filter(([, value]) => value !== "")));
  return `#/${view}${text === "" ? "" : `?${text}`}`;
}
