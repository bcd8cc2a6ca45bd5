/** PD's HTTP API: labels of regions, by key range. Source: pd server/api/region_label.go. */
import { isJsonObject, JsonFields } from "../../../base/index.js";
import { type LabelRule, labelRuleJson } from "../../placement/index.js";
import { type Answer, bootstrapped, fail, type HttpDeps, ok, parseName, type Routes } from "./route.js";

async function change(
  { labels }: HttpDeps,
  sets: readonly unknown[],
  deletes: readonly string[],
  done: string,
): Promise<Answer> {
  const rules: LabelRule[] = [];
  for (const given of sets) {
    const rule = labels.parse(given);
    if (!rule.ok) return fail(400, rule.error);
    rules.push(rule.value);
  }
  const changed = await labels.change(rules, deletes);
  return changed.ok ? ok(done) : fail(500, changed.error);
}

function shown(rules: readonly LabelRule[]): Answer {
  return ok(rules.map(labelRuleJson));
}

function notFound(id: string): string {
  return `[PD:region:ErrRegionRuleNotFound]region label rule not found for id ${id}`;
}

export const LABEL_ROUTES: Routes = bootstrapped({
  "GET config/region-label/rules": ({ labels }) => shown(labels.all()),
  "PATCH config/region-label/rules": {
    json: (deps, _request, body) => {
      const fields = new JsonFields(body, "patch");
      const [sets, deletes] = [fields.list("sets"), fields.texts("deletes")];
      if (fields.wrong !== undefined) return fail(400, fields.wrong);
      return change(deps, sets, deletes, "Update region label rules successfully.");
    },
  },
  // The ids are in the body, also of this GET.
  "GET config/region-label/rules/ids": {
    json: ({ labels }, _request, body) => {
      const fields = new JsonFields({ ids: body }, "body");
      const ids = fields.texts("ids");
      return fields.wrong === undefined ? shown(labels.byIds(ids)) : fail(400, fields.wrong);
    },
  },
  "POST config/region-label/rule": {
    json: (deps, _request, body) =>
      isJsonObject(body)
        ? change(deps, [body], [], "Update region label rule successfully.")
        : fail(400, "the body must be a JSON object"),
  },
  "GET config/region-label/rule/{}": ({ labels }, { args: [text = ""] }) => {
    const [rule] = labels.byIds([parseName(text) ?? ""]);
    return rule === undefined ? { status: 404, body: null } : ok(labelRuleJson(rule));
  },
  "DELETE config/region-label/rule/{}": (deps, { args: [text = ""] }) => {
    const id = parseName(text) ?? "";
    if (deps.labels.byIds([id]).length === 0) return fail(404, notFound(id));
    return change(deps, [], [id], "Delete rule successfully.");
  },
});
