/** What views share: answers that know their questions, and the choice of a keyspace. */
import { type Child, h } from "./dom.js";
import { hrefOf, type Page, type Query, type View } from "./page.js";
import { asking, choice } from "./parts.js";
import type { KeyspacesJson } from "./types.js";

export const DEFAULT_KEYSPACE = "DEFAULT";

/** An answer with its question: the answer to another one must not be shown in its place. */
export interface Answered<T> {
  readonly to: string;
  readonly answer: T;
  /** When it came. What it says of the future counts from then. */
  readonly atMs: number;
}

export async function answerTo<T>(query: Query, answer: Promise<T>): Promise<Answered<T>> {
  return { to: JSON.stringify(query), answer: await answer, atMs: Date.now() };
}

export function ask<T>(page: Page, name: string, query: Query): Promise<Answered<T>> {
  return answerTo(query, page.get<T>(name, query));
}

/** Returns `known` if it answers `query`. */
export function answered<T>(query: Query, known: Answered<T> | undefined): Answered<T> | undefined {
  return known?.to === JSON.stringify(query) ? known : undefined;
}

/** Returns what stands in place of `things` where PD shows no data. */
export function withheld(page: Page, things: string): Child {
  if (page.overview?.keyBrowser !== false) return undefined;
  const setting = h("code", {}, "dashboard.enable-key-browser");
  return h("p", { class: "empty" }, `${things} are not shown: `, setting, " of PD is false.");
}

export function keyspaceIn({ query }: Page): Query {
  return { keyspace: query.get("keyspace") ?? undefined };
}

export async function keyspaceNames(
  page: Page,
  { hasKeyspaces }: { readonly hasKeyspaces: boolean },
): Promise<readonly string[]> {
  return hasKeyspaces ? (await page.get<KeyspacesJson>("keyspaces")).names : [];
}

export function keyspaceChoice(page: Page, view: string, names: readonly string[]): Child {
  const chosen = page.query.get("keyspace") ?? DEFAULT_KEYSPACE;
  const links = names.map((text) => ({
    text,
    href: hrefOf(view, { keyspace: text }),
    isChosen: text === chosen,
  }));
  return names.length > 1 && h("div", { class: "controls" }, choice("Keyspace", links));
}

/** Returns `load` and `draw` of the view `name`, which shows the answer of that API route for one keyspace. */
export function keyspaceView<T extends { readonly hasKeyspaces: boolean }>(
  name: string,
  things: string,
  queryOf: (page: Page) => Query,
  drawAnswer: (answer: T, page: Page) => readonly Child[],
): Pick<View, "load" | "draw"> {
  let found: Answered<T> | undefined;
  let keyspaces: readonly string[] = [];
  return {
    async load(page) {
      if (page.overview?.keyBrowser === false) return;
      found = await ask<T>(page, name, queryOf(page));
      keyspaces = await keyspaceNames(page, found.answer);
    },
    draw(page) {
      const answer = answered(queryOf(page), found)?.answer;
      if (answer === undefined) return withheld(page, things) ?? asking("the stores");
      return [keyspaceChoice(page, name, keyspaces), ...drawAnswer(answer, page)];
    },
  };
}
