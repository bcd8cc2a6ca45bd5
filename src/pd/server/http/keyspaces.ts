/** PD's HTTP API, version 2: keyspaces. Source: pd server/apiv2/handlers/keyspace.go. */
import { isJsonObject, JsonFields, type Result } from "../../../base/index.js";
import { type ConfigPatch, KEYSPACE_STATES, type Keyspace } from "../../keyspace/index.js";
import type { Json } from "./json.js";
import { type Answer, bootstrapped, fail, ok, parseName, type Routes } from "./route.js";

function keyspaceJson(keyspace: Keyspace): Json {
  return {
    id: keyspace.id,
    name: keyspace.name,
    state: keyspace.state,
    created_at: keyspace.createdAt || undefined,
    state_changed_at: keyspace.stateChangedAt || undefined,
    config: Object.keys(keyspace.config).length === 0 ? undefined : keyspace.config,
  };
}

/** As in PD, every refusal has status 500, unless the request makes no sense. */
function answer(result: Result<Keyspace, string>): Answer {
  return result.ok ? ok(keyspaceJson(result.value)) : fail(500, result.error);
}

/** Returns a number in the query, 0 without it; undefined for anything else. */
function numberIn(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name) || "0";
  return /^\d{1,9}$/.test(text) ? Number(text) : undefined;
}

/** Returns an object with texts and nulls; undefined for anything else. */
function configPatch(given: unknown): ConfigPatch | undefined {
  if (given === undefined || given === null) return {};
  const isPatch = (value: unknown): boolean => value === null || typeof value === "string";
  if (!isJsonObject(given) || !Object.values(given).every(isPatch)) return undefined;
  return given as ConfigPatch;
}

export const KEYSPACE_ROUTES: Routes = bootstrapped({
  "GET keyspaces": async ({ keyspaces }, { query }) => {
    const [start, limit] = [numberIn(query, "page_token"), numberIn(query, "limit")];
    if (start === undefined || limit === undefined) return fail(400, "invalid page_token or limit");
    // One more than asked for shows whether there is a next page.
    const found = await keyspaces.list(start, limit === 0 ? 0 : limit + 1);
    const page = limit === 0 ? found : found.slice(0, limit);
    const next = found[page.length]?.id.toString() ?? "";
    return ok({ keyspaces: page.map(keyspaceJson), next_page_token: next });
  },
  "POST keyspaces": async ({ keyspaces }, { body }) => {
    const fields = new JsonFields(body, "keyspace");
    const request = { name: fields.text("name"), config: fields.textMap("config") };
    if (fields.wrong !== undefined) return fail(400, fields.wrong);
    return answer(await keyspaces.create(request));
  },
  "POST keyspaces/id": async ({ keyspaces }, { body }) => {
    const fields = new JsonFields(body, "keyspace");
    const id = fields.whole("id");
    const request = { id, name: fields.text("name"), config: fields.textMap("config") };
    if (fields.wrong !== undefined) return fail(400, fields.wrong);
    if (body.id === undefined) return fail(500, "keyspace id is empty");
    return answer(await keyspaces.create(request));
  },
  "GET keyspaces/id/{}": async ({ keyspaces }, { args: [text = ""] }) =>
    /^\d{1,9}$/.test(text) ? answer(await keyspaces.find(Number(text))) : fail(500, "invalid keyspace id"),
  "GET keyspaces/{}": async ({ keyspaces }, { args: [text = ""] }) =>
    answer(await keyspaces.find(parseName(text) ?? "")),
  "PATCH keyspaces/{}/config": async ({ keyspaces }, { args: [text = ""], body }) => {
    const [patch, expected] = [configPatch(body.config), configPatch(body.preconditions)];
    if (patch === undefined || expected === undefined)
      return fail(400, "config and preconditions must be objects with string or null values");
    const changed = await keyspaces.setConfig(parseName(text) ?? "", patch, expected);
    if (changed.ok) return ok(keyspaceJson(changed.value));
    return fail(changed.error.isConflict ? 409 : 500, changed.error.message);
  },
  "PUT keyspaces/{}/state": async ({ keyspaces }, { args: [text = ""], body }) => {
    const given = String(body.state ?? "").toUpperCase();
    const state = KEYSPACE_STATES.find((name) => name === given);
    if (state === undefined) return fail(400, `unknown target state: ${body.state}`);
    return answer(await keyspaces.setState(parseName(text) ?? "", state));
  },
});
