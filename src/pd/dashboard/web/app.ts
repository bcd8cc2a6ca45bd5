/** Shows the view that the address names, and asks the server again and again for what it shows. */
import { type Child, h, update } from "./dom.js";
import { FocusKeeper } from "./focus.js";
import { resetFields } from "./form.js";
import { learnKeyNames, learnNames, runnable, storeName } from "./names.js";
import { lossNotice, outageNotice, outageTitle, silenceNotice } from "./outage.js";
import { type Page, type Query, queryText, type View } from "./page.js";
import { badge, withAddresses } from "./parts.js";
import { ScrollKeeper } from "./scroll.js";
import { dateTime } from "./text.js";
import { isTroubled, toleranceBadge, toleranceNotice, verdictFor } from "./tolerance.js";
import type { ErrorJson, KeyNames, LoadJson, OverviewJson, ToleranceJson } from "./types.js";

/** How often the dashboard checks what is due. */
const TICK_MS = 250;
/** A dead store shows within 5 s: this, and the time in which it must answer the server. */
const OVERVIEW_MS = 2000;
/**
 * PD waits 2 s for a frozen store. If the overview takes longer than this, the figures are marked as old. A frozen PD
 * thus shows within 5.5 s: OVERVIEW_MS, this, and a tick after each.
 */
const LATE_MS = 3000;
const LOAD_MS = 2000;
/** Five minutes. */
const LOADS_MAX = 150;
const ANSWER_TIMEOUT_MS = 15_000;
/** After a failure, however seldom the view is loaded otherwise. */
const RETRY_MS = 2000;

interface Task {
  everyMs: number;
  dueMs: number;
  /** When the request in flight began. */
  askedMs: number | undefined;
  /** Why the last answer did not come. */
  failure: string | undefined;
  /** The time of day of the last answer. */
  answeredMs: number | undefined;
  run(): Promise<void>;
}

function task(everyMs: number, run: () => Promise<void>): Task {
  return { everyMs, run, dueMs: 0, askedMs: undefined, failure: undefined, answeredMs: undefined };
}

/** Returns the JSON of an answer. Rejects with the server's reason, or why there is no answer. */
async function ask<T>(name: string, query: Query, signal: AbortSignal): Promise<T> {
  const late = AbortSignal.timeout(ANSWER_TIMEOUT_MS);
  const answer = await fetch(`api/${name}?${queryText(query)}`, {
    signal: AbortSignal.any([signal, late]),
  });
  // Node refuses a long URL by itself, with no body.
  if (answer.status === 431)
    throw new Error(`the key or filter is too long for the dashboard, so use ${runnable("rutile ctl")}`);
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
  const full = present.filter(({ disk }) => disk === "full").length;
  const wrong = [
    regions.unavailable !== undefined && badge("bad", outageTitle(regions.unavailable)),
    silent.length > 0 && badge("bad", `${who} not answer`),
    full > 0 && badge("bad", full === 1 ? "A disk is full" : `${full} disks are full`),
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
  /** Whether the address is so new that its panel, if it has one, is kept in sight. */
  private isOpening = false;
  private isDrawnLate = false;
  private readonly focus: FocusKeeper;
  private readonly scroll = new ScrollKeeper();
  private readonly viewTask = task(0, async () => this.view.load?.(this));
  private readonly overviewTask = task(OVERVIEW_MS, async () => {
    this.overview = await ask<OverviewJson>("overview", {}, new AbortController().signal);
    learnNames(this.overview);
  });
  private readonly verdictTask = task(OVERVIEW_MS, async () => {
    // A failure must not leave an old "yes" standing.
    let verdict: ToleranceJson | undefined;
    try {
      verdict = await ask<ToleranceJson>("tolerance", {}, new AbortController().signal);
    } finally {
      this.verdict = verdict;
    }
  });
  private readonly tasks = [
    this.overviewTask,
    this.verdictTask,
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
  ) {
    this.focus = new FocusKeeper(content);
  }

  start(): void {
    addEventListener("hashchange", () => this.open());
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => this.draw());
    addEventListener("resize", () => this.draw());
    this.scroll.start();
    this.open();
    setInterval(() => this.tick(), TICK_MS);
  }

  get<T>(name: string, query: Query = {}): Promise<T> {
    return ask(name, query, this.leaving.signal);
  }

  replaceAddress(href: string): void {
    this.scroll.mark(href);
  }

  reloadIn(ms: number): void {
    this.reloadMs = Math.min(this.reloadMs, performance.now() + ms);
  }

  draw(): void {
    const { overview, view } = this;
    const silence = this.overviewTask.failure;
    const current = silence === undefined ? overview : undefined;
    const verdict = current && this.verdict && verdictFor(current, this.verdict);
    const unavailable = current?.regions.unavailable;
    const { isLate } = this;
    this.isDrawnLate = isLate;
    const late = isLate ? this.overviewTask : undefined;
    const failed = [this.viewTask, this.overviewTask].find(({ failure }) => failure !== undefined) ?? late;
    // Notices come and go inside of boxes that stay, so that the view keeps its elements.
    const parts = [
      h("div", {}, silence !== undefined && silenceNotice(silence)),
      h("div", {}, current && unavailable && outageNotice(unavailable, current.stores)),
      h("div", {}, current && verdict && isTroubled(verdict) && toleranceNotice(current, verdict)),
      h("div", {}, current && this.verdictTask.failure !== undefined && lossNotice(current)),
      h("h1", {}, view.title),
      h("div", {}, silence === undefined && this.problem(), failed && oldNotice(failed)),
      h("div", { class: failed && "old" }, view.draw(this)),
      h(
        "div",
        {},
        current && verdict && !isTroubled(verdict) && this.name === "overview" && toleranceNotice(current, verdict),
      ),
    ];
    this.focus.during(() => update(this.content, parts));
    view.paint?.(this.content, this);
    const states = isLate
      ? [badge("warn", "PD is slow to answer")]
      : [current && stateOf(current), verdict && toleranceBadge(verdict)];
    update(this.state, silence === undefined ? states : [badge("bad", "PD does not answer")]);
    if (this.isOpening) this.content.querySelector(".panel")?.scrollIntoView({ block: "nearest" });
    this.scroll.keep();
  }

  private get view(): View {
    return this.views[this.name] as View;
  }

  /** A frozen server or a broken network fails no request until its time is over. */
  private get isLate(): boolean {
    return performance.now() - (this.overviewTask.askedMs ?? Infinity) >= LATE_MS;
  }

  private problem(): Child {
    const failure = this.tasks.find((each) => each.failure !== undefined)?.failure;
    if (failure === undefined) return undefined;
    const reason = failure.charAt(0).toUpperCase() + failure.slice(1).replace(/\.$/, "");
    return h("p", { class: "notice bad", role: "alert" }, withAddresses(`${reason}; the dashboard keeps trying.`));
  }

  /** Shows what the address names. */
  private open(): void {
    const [, name = "", query = ""] = /^#\/(\w+)(?:\?(.*))?$/.exec(location.hash) ?? [];
    const isOther = name !== this.name;
    if (!Object.hasOwn(this.views, name)) {
      location.replace("#/overview");
      return;
    }
    const isFirst = this.name === "";
    const isReturn = this.scroll.open();
    this.leaving.abort();
    this.leaving = new AbortController();
    this.name = name;
    this.query = new URLSearchParams(query);
    document.title = `${this.view.title} – Rutile`;
    for (const link of this.links) {
      const isCurrent = link.hash === `#/${name}`;
      if (isCurrent) link.setAttribute("aria-current", "page");
      else link.removeAttribute("aria-current");
      if (isCurrent && isOther) link.scrollIntoView({ block: "nearest", inline: "center" });
    }
    Object.assign(this.viewTask, task(this.view.everyMs, this.viewTask.run));
    if (isOther) this.content.replaceChildren();
    this.isOpening = !isReturn;
    this.draw();
    resetFields(this.content);
    if (isOther && !isFirst) {
      this.focus.reset();
      if (!isReturn) scrollTo(0, 0);
    }
    this.tick();
  }

  private tick(): void {
    if (document.hidden) return;
    const nowMs = performance.now();
    if (this.reloadMs <= nowMs && this.viewTask.askedMs === undefined) {
      this.reloadMs = Number.POSITIVE_INFINITY;
      this.viewTask.dueMs = 0;
    }
    if (this.isLate !== this.isDrawnLate) this.draw();
    // The overview says what a view may ask for.
    const isWaiting = (each: Task): boolean => each === this.viewTask && this.overviewTask.dueMs === 0;
    for (const each of this.tasks)
      if (each.askedMs === undefined && each.dueMs <= nowMs && !isWaiting(each))
        void this.run(each, this.leaving.signal);
  }

  private async run(each: Task, signal: AbortSignal): Promise<void> {
    each.askedMs = performance.now();
    let failure: string | undefined;
    try {
      await each.run();
    } catch (error) {
      failure = reasonOf(error);
    }
    // The view's task belongs to what the address named when it began.
    if (each === this.viewTask && signal.aborted) return;
    each.failure = failure;
    each.askedMs = undefined;
    each.dueMs = performance.now() + (failure === undefined ? each.everyMs : RETRY_MS);
    if (failure === undefined) each.answeredMs = Date.now();
    this.draw();
    if (each === this.viewTask) this.isOpening = false;
    // These two decide the height of the page: the verdict's notice stands above the view.
    if (this.viewTask.answeredMs !== undefined && this.verdictTask.dueMs > 0) this.scroll.settle();
    // The view may have waited for this answer.
    if (each === this.overviewTask) this.tick();
  }
}

/** The style sheet hides this while the view has nothing to show. */
function oldNotice({ answeredMs }: Task): Child {
  const since = answeredMs === undefined ? "" : `: it has not been updated since ${dateTime(answeredMs)}`;
  return h("p", { id: "old", class: "notice warn" }, `What you see below is old${since}.`);
}

function reasonOf(error: unknown): string {
  // fetch rejects with a TypeError when there is no connection.
  if (error instanceof TypeError) return "there is no connection";
  if (error instanceof DOMException) return `no answer has come within ${ANSWER_TIMEOUT_MS / 1000} s`;
  return error instanceof Error ? error.message : String(error);
}
