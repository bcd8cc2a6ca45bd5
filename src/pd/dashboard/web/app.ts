/** Shows the view that the address names, and asks the server again and again for what it shows. */
import { type Child, h, update } from "./dom.js";
import { learnKeyNames, learnNames, storeName } from "./names.js";
import { outageNotice, outageTitle } from "./outage.js";
import type { Page, Query, View } from "./page.js";
import { badge, withAddresses } from "./parts.js";
import { isTroubled, toleranceBadge, toleranceNotice, verdictFor } from "./tolerance.js";
import type { ErrorJson, KeyNames, LoadJson, OverviewJson, ToleranceJson } from "./types.js";

/** How often the dashboard checks what is due. */
const TICK_MS = 250;
/** A dead store shows within 5 s: this, and the time in which it must answer the server. */
const OVERVIEW_MS = 2000;
const LOAD_MS = 2000;
/** Five minutes. */
const LOADS_MAX = 150;
const ANSWER_TIMEOUT_MS = 15_000;

interface Task {
  everyMs: number;
  dueMs: number;
  isRunning: boolean;
  /** Why the last answer did not come. */
  failure: string | undefined;
  run(): Promise<void>;
}

function task(everyMs: number, run: () => Promise<void>): Task {
  return { everyMs, run, dueMs: 0, isRunning: false, failure: undefined };
}

/** Returns the JSON of an answer. Rejects with the server's reason, or why there is no answer. */
async function ask<T>(name: string, query: Query, signal: AbortSignal): Promise<T> {
  const given = Object.entries(query).filter(([, value]) => value !== undefined);
  const parameters = new URLSearchParams(given.map(([key, value]) => [key, String(value)]));
  const late = AbortSignal.timeout(ANSWER_TIMEOUT_MS);
  const answer = await fetch(`api/${name}?${parameters}`, {
    signal: AbortSignal.any([signal, late]),
  });
  const body: unknown = await answer.json();
  if (!answer.ok) throw new Error((body as ErrorJson).error);
  learnKeyNames(body as KeyNames);
  return body as T;
}

/** Returns the state of the cluster in a few words. */
function stateOf({ regions, stores }: OverviewJson): Child {
  const present = stores.filter(({ state }) => state !== "Tombstone");
  const silent = present.filter(({ health, isLost }) => health === "silent" || isLost);
  const who = silent.length > 1 ? `${silent.length} stores do` : `${storeName(silent[0]?.id ?? 0)} does`;
  const wrong = [
    regions.unavailable !== undefined && badge("bad", outageTitle(regions.unavailable)),
    silent.length > 0 && badge("bad", `${who} not answer`),
  ];
  if (wrong.some((each) => each !== false)) return wrong;
  if (present.length === 0) return badge("warn", "No store yet");
  return badge("good", present.length === 1 ? "The store answers" : `All ${present.length} stores answer`);
}

export class App implements Page {
  query = new URLSearchParams();
  overview: OverviewJson | undefined;
  readonly loads: LoadJson[] = [];
  private verdict: ToleranceJson | undefined;
  private name = "";
  /** When the view wants to be loaded ahead of its interval. */
  private reloadMs = Number.POSITIVE_INFINITY;
  private leaving = new AbortController();
  private readonly viewTask = task(0, async () => this.view.load?.(this));
  private readonly tasks = [
    task(OVERVIEW_MS, async () => {
      this.overview = await ask<OverviewJson>("overview", {}, new AbortController().signal);
      learnNames(this.overview.stores);
    }),
    task(OVERVIEW_MS, async () => {
      // A failure must not leave an old "yes" standing.
      let verdict: ToleranceJson | undefined;
      try {
        verdict = await ask<ToleranceJson>("tolerance", {}, new AbortController().signal);
      } finally {
        this.verdict = verdict;
      }
    }),
    task(LOAD_MS, async () => {
      // A failure leaves a gap, or the last rates would stand as if they were the present ones.
      let load: LoadJson = { atMs: (this.loads.at(-1)?.atMs ?? Date.now()) + LOAD_MS, stores: [] };
      try {
        load = await ask<LoadJson>("load", {}, new AbortController().signal);
      } finally {
        this.loads.push(load);
        if (this.loads.length > LOADS_MAX) this.loads.shift();
      }
    }),
    this.viewTask,
  ];

  constructor(
    private readonly views: Readonly<Record<string, View>>,
    private readonly content: HTMLElement,
    private readonly state: HTMLElement,
    private readonly links: readonly HTMLAnchorElement[],
  ) {}

  start(): void {
    addEventListener("hashchange", () => this.open());
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => this.draw());
    addEventListener("resize", () => this.draw());
    this.open();
    setInterval(() => this.tick(), TICK_MS);
  }

  get<T>(name: string, query: Query = {}): Promise<T> {
    return ask(name, query, this.leaving.signal);
  }

  reloadIn(ms: number): void {
    this.reloadMs = Math.min(this.reloadMs, performance.now() + ms);
  }

  draw(): void {
    const { title } = this.view;
    const unavailable = this.overview?.regions.unavailable;
    const verdict = this.overview && this.verdict && verdictFor(this.overview, this.verdict);
    const isExplained = verdict !== undefined && (isTroubled(verdict) || this.name === "overview");
    // Notices come and go inside of boxes that stay, so that the view keeps its elements.
    update(this.content, [
      h("div", {}, unavailable !== undefined && outageNotice(unavailable)),
      h("div", {}, isExplained && toleranceNotice(verdict)),
      h("h1", {}, title),
      h("div", {}, this.problem()),
      this.view.draw(this),
    ]);
    this.view.paint?.(this.content);
    const failed = this.tasks[0]?.failure !== undefined;
    const state = this.overview === undefined ? "" : stateOf(this.overview);
    const states = [state, verdict && toleranceBadge(verdict)];
    update(this.state, failed ? [badge("bad", "PD does not answer")] : states);
  }

  private get view(): View {
    return this.views[this.name] as View;
  }

  private problem(): Child {
    const failure = this.tasks.find((each) => each.failure !== undefined)?.failure;
    if (failure === undefined) return undefined;
    return h("p", { class: "notice bad", role: "alert" }, withAddresses(`${failure}. The dashboard keeps trying.`));
  }

  /** Shows what the address names. */
  private open(): void {
    const [, name = "", query = ""] = /^#\/(\w+)(?:\?(.*))?$/.exec(location.hash) ?? [];
    const isOther = name !== this.name;
    // "#content" is the link that skips the navigation.
    if (!Object.hasOwn(this.views, name)) {
      if (location.hash !== "#content" || this.name === "") location.replace("#/overview");
      return;
    }
    const isFirst = this.name === "";
    this.leaving.abort();
    this.leaving = new AbortController();
    this.name = name;
    this.query = new URLSearchParams(query);
    document.title = `${this.view.title} – Rutile`;
    for (const link of this.links) {
      const isCurrent = link.hash === `#/${name}`;
      if (isCurrent) link.setAttribute("aria-current", "page");
      else link.removeAttribute("aria-current");
      if (isCurrent) link.scrollIntoView({ block: "nearest", inline: "center" });
    }
    Object.assign(this.viewTask, { everyMs: this.view.everyMs, dueMs: 0, isRunning: false });
    this.viewTask.failure = undefined;
    if (isOther) this.content.replaceChildren();
    this.draw();
    if (isOther && !isFirst) {
      this.content.focus({ preventScroll: true });
      scrollTo(0, 0);
    }
  }

  private tick(): void {
    if (document.hidden) return;
    const nowMs = performance.now();
    if (this.reloadMs <= nowMs && !this.viewTask.isRunning) {
      this.reloadMs = Number.POSITIVE_INFINITY;
      this.viewTask.dueMs = 0;
    }
    for (const each of this.tasks) if (!each.isRunning && each.dueMs <= nowMs) void this.run(each, this.leaving.signal);
  }

  private async run(each: Task, signal: AbortSignal): Promise<void> {
    each.isRunning = true;
    let failure: string | undefined;
    try {
      await each.run();
    } catch (error) {
      failure = reasonOf(error);
    }
    // The view's task belongs to what the address named when it began.
    if (each === this.viewTask && signal.aborted) return;
    each.failure = failure;
    each.isRunning = false;
    each.dueMs = performance.now() + each.everyMs;
    this.draw();
  }
}

function reasonOf(error: unknown): string {
  // fetch rejects with a TypeError when there is no connection.
  if (error instanceof TypeError) return "PD does not answer";
  if (error instanceof DOMException) return "PD did not answer in time";
  return error instanceof Error ? error.message : String(error);
}
