/**
 * PD's HTTP API: which schedulers run, their pauses and settings. Source: pd server/api/scheduler.go,
 * pkg/schedule/schedulers (the handlers below scheduler-config).
 */
import type { JsonObject } from "../../../base/index.js";
import { parseId } from "../../core/index.js";
import { namedStore, type SchedulerRefusal } from "../../schedule/index.js";
import { timeText } from "./answers.js";
import type { Json } from "./json.js";
import { type Answer, badId, bootstrapped, fail, type HttpDeps, ok, type Routes, storeOf } from "./route.js";

const STATUS = { unknown: 400, missing: 404, exists: 400, invalid: 400 } as const;

function answer(refused: SchedulerRefusal | undefined, done: Json): Answer {
  return refused === undefined ? ok(done) : fail(STATUS[refused.kind], refused.message);
}

/** Returns the answer to settings that name a store which is not there. */
function unknownStore(deps: HttpDeps, { store_id: storeId }: JsonObject): Answer | undefined {
  const found = storeId === undefined ? undefined : storeOf(deps, storeId);
  return found !== undefined && "status" in found ? found : undefined;
}

function list({ cluster, monotonicMs, nowMs }: HttpDeps, query: URLSearchParams): Answer {
  const { schedulers } = cluster.coordinator;
  const states = schedulers.states();
  const status = query.get("status") ?? "";
  if (status === "disabled") return ok([]);
  if (status !== "paused") return ok(states.map(({ name }) => name));
  const paused = states.filter(({ pausedUntilMs }) => pausedUntilMs > 0);
  if (!query.has("timestamp")) return ok(paused.map(({ name }) => name));
  const time = (ms: number): string => timeText(nowMs() + ms - monotonicMs());
  return ok(
    paused.map(({ name, pausedAtMs, pausedUntilMs }) => {
      return { name, paused_at: time(pausedAtMs), resume_at: time(pausedUntilMs) };
    }),
  );
}

async function remove({ schedulers }: HttpDeps, name: string): Promise<Answer> {
  const store = namedStore(name);
  const refused =
    store === undefined ? await schedulers.remove(name) : await schedulers.removeStore(store.name, store.storeId);
  return answer(refused, "The scheduler is removed.");
}

/** Returns the settings of a scheduler; of shuffle-region its roles alone. */
function settings({ cluster }: HttpDeps, name: string): Answer {
  const scheduler = cluster.coordinator.schedulers.get(name);
  const shown = scheduler?.settings?.() as { readonly [key: string]: Json } | undefined;
  if (shown === undefined) return fail(404, `scheduler ${name} does not run or has no settings`);
  return ok(shown.roles ?? shown);
}

export const SCHEDULER_ROUTES: Routes = bootstrapped({
  "GET schedulers": (deps, { query }) => list(deps, query),
  "POST schedulers": async (deps, { body }) => {
    const { name, ...given } = body;
    if (typeof name !== "string") return fail(400, "missing scheduler name");
    const unknown = unknownStore(deps, given);
    if (unknown !== undefined) return unknown;
    return answer(await deps.schedulers.add(name, given), "The scheduler is created.");
  },
  "POST schedulers/{}": ({ cluster }, { args: [name = ""], body }) => {
    const { delay } = body;
    if (typeof delay !== "number" || !(delay >= 0)) return fail(400, "invalid delay, seconds");
    if (cluster.coordinator.schedulers.pause(name, Math.min(delay * 1000, Number.MAX_SAFE_INTEGER))) {
      return ok(delay > 0 ? "Pause scheduler successfully." : "Resume scheduler successfully.");
    }
    return fail(404, `[PD:scheduler:ErrSchedulerNotFound]scheduler not found: ${name}`);
  },
  "DELETE schedulers/{}": (deps, { args: [name = ""] }) => remove(deps, name),
  "GET schedulers/diagnostic/{}": ({ cluster, nowMs }, { args: [name = ""] }) => {
    const status = cluster.coordinator.schedulers.status(name);
    if (status === undefined) return fail(404, `unknown scheduler ${name}`);
    return ok({ name, status, summary: "", timestamp: Math.floor(nowMs() / 1000) });
  },
  "GET scheduler-config/{}/list": (deps, { args: [name = ""] }) => settings(deps, name),
  "POST scheduler-config/{}/config": async (deps, { args: [name = ""], body }) => {
    // pd-ctl repeats the name.
    const { name: _, ...given } = body;
    const unknown = unknownStore(deps, given);
    if (unknown !== undefined) return unknown;
    return answer(await deps.schedulers.configure(name, given), "Config is updated.");
  },
  "DELETE scheduler-config/{}/delete/{}": async (deps, { args: [name = "", text = ""] }) => {
    const id = parseId(text);
    if (id === undefined) return badId(text);
    const refused = await deps.schedulers.removeStore(name, id);
    const isLast = deps.cluster.coordinator.schedulers.get(name) === undefined;
    return answer(refused, isLast ? "The last store has been deleted" : null);
  },
  "GET scheduler-config/{}/roles": (deps, { args: [name = ""] }) => settings(deps, name),
  "POST scheduler-config/{}/roles": {
    json: async (deps, { args: [name = ""] }, roles) =>
      answer(await deps.schedulers.configure(name, { roles }), "Config is updated."),
  },
});
