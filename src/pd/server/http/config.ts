/** PD's HTTP API: the configuration. */

import { type LogLevel, PD_FIELDS } from "../../../base/config/index.js";
import { err, type Result } from "../../../base/index.js";
import {
  type ConfigChanges,
  type ConfigSection,
  configSection,
  quotedSection,
  UNSETTABLE,
} from "../scheduling/config.js";
import { GAP_MAX_MS } from "./admin.js";
import { durationText, timeText } from "./answers.js";
import { RESOLVED_INTERVAL } from "./read.js";
import { type Answer, fail, type Handle, type HttpDeps, ok, type RouteRequest, type Routes } from "./route.js";

/** Returns the level that a request names, or what is wrong with it. */
export function logLevelOf(given: unknown): Result<LogLevel, string> {
  const level = PD_FIELDS["log.level"].parse(typeof given === "string" ? given : "");
  return level.ok ? level : err(`log.level: expected ${level.error}`);
}

async function change({ cluster, setLogLevel }: HttpDeps, { body }: RouteRequest): Promise<Answer> {
  if (Object.keys(body).length === 0) return fail(400, "no config item is given");
  const { "log.level": given, ...others } = body;
  const level = given === undefined || setLogLevel === undefined ? undefined : logLevelOf(given);
  if (level?.ok === false) return fail(400, level.error);
  const changes = level === undefined ? body : others;
  const wrong = Object.keys(changes).length === 0 ? undefined : await cluster.changeConfig(changes);
  if (wrong !== undefined) return fail(400, wrong);
  if (level !== undefined) setLogLevel?.(level.value);
  return ok("The config is updated.");
}

const TTL_SECONDS_MAX = 10 * 365 * 24 * 3600;

/** Sets values for `ttl` seconds, as the query has them; 0 ends the temporary values of these keys. */
export async function changeFor({ cluster }: HttpDeps, body: ConfigChanges, ttl: string): Promise<Answer> {
  const seconds = /^\d{1,10}$/.test(ttl) ? Number(ttl) : Number.NaN;
  if (!(seconds <= TTL_SECONDS_MAX)) {
    return fail(400, `ttlSecond: ${JSON.stringify(ttl)} is not a number of seconds from 0 to ten years`);
  }
  if (Object.keys(body).length === 0) return fail(400, "no config item is given");
  const wrong = await cluster.changeConfigFor(body, seconds * 1000);
  return wrong === undefined ? ok("The config is updated.") : fail(400, wrong);
}

/**
 * Returns the handler of a section's path, whose keys come without the section. PD ignores ttlSecond
 * there and changes the values for good. BR 5 relies on it all the same, so here it counts.
 */
function changeSection(section: ConfigSection): Handle {
  const fullKey = (key: string): string => (key.includes(".") ? key : `${section}.${key}`);
  return (deps, request) => {
    const ttl = request.query.get("ttlSecond") ?? "";
    if (ttl === "") return change(deps, request);
    const changes = Object.entries(request.body).map(([key, value]) => [fullKey(key), value]);
    return changeFor(deps, Object.fromEntries(changes), ttl);
  };
}

/** Rutile's own: a backup must tell what lasts from what is temporary or belongs to single stores. */
function layers({ cluster, kept, nowMs, storeSettings }: HttpDeps): Answer {
  const { permanent, temporary } = cluster.settings.layers();
  // It belongs to the hosts, not to the data, so a backup leaves it out.
  const { "avoid-two-voters": _, ...replication } = configSection(permanent, "replication");
  return ok({
    permanent: {
      schedule: configSection(permanent, "schedule"),
      replication,
      gc: configSection(permanent, "gc"),
    },
    // Stores recognize a PD before 0.8.0 by the lack of this field.
    kept: { ...kept?.recorded },
    temporary,
    temporary_values: cluster.settings.temporaryValues().map(({ key, leftMs, value }) => {
      return { key, value, ends_at: timeText(nowMs() + leftMs) };
    }),
    stores: storeSettings.storeIds,
  });
}

export const CONFIG_ROUTES: Routes = {
  "GET config": ({ config }) => ok(config()),
  "POST config": (deps, request) => {
    const ttl = request.query.get("ttlSecond") ?? "";
    return ttl === "" ? change(deps, request) : changeFor(deps, request.body, ttl);
  },
  "GET config/layers": layers,
  "GET config/label-property": () => ok({}),
  "POST config/label-property": () =>
    fail(501, "label properties are not kept: use a placement rule, or the weight of a store"),
  "POST config/cluster-version": () => fail(501, UNSETTABLE["cluster-version"]),
  "GET config/pd-server": () =>
    ok({ "max-gap-reset-ts": durationText(GAP_MAX_MS), "min-resolved-ts-persistence-interval": RESOLVED_INTERVAL }),
  "GET config/replication-mode": () => ok({ "replication-mode": "majority" }),
  "POST config/replication-mode": () => fail(501, UNSETTABLE["replication-mode"]),
  "GET config/schedule": ({ cluster }) => ok(quotedSection(cluster.config, "schedule")),
  "POST config/schedule": changeSection("schedule"),
  "GET config/replicate": ({ cluster }) => ok(quotedSection(cluster.config, "replication")),
  "POST config/replicate": changeSection("replication"),
};
