/**
 * Region labels: key ranges that carry names for the scheduler, such as "merge_option=deny", some for a
 * limited time. PURE: the caller converts times. Source: pd pkg/schedule/labeler/rules.go.
 */

import { compareBytes, EMPTY_BYTES, err, isJsonObject, JsonFields, ok, type Result } from "../../base/index.js";
import type { KeySpan } from "../../format/region/index.js";
import { badHexText, keyOfHex } from "./rule.js";
import { type Segment, segmentsOf } from "./segments.js";

/** Rules that PD keeps at most; more are refused. */
export const LABEL_RULES_MAX = 100_000;

const KEY_RANGE = "key-range";

export interface RegionLabel {
  readonly key: string;
  readonly value: string;
  /** A duration as Go writes it; empty = for ever. */
  readonly ttl: string;
  /** When the time begins, as PD writes it. */
  readonly startAt: string;
  /** Wall-clock milliseconds; undefined = never. */
  readonly expiresMs: number | undefined;
}

export interface LabelRange {
  readonly startKey: string;
  readonly endKey: string;
}

export interface LabelRule {
  readonly id: string;
  readonly index: number;
  readonly labels: readonly RegionLabel[];
  /** Hex, as given. */
  readonly ranges: readonly LabelRange[];
}

/** Returns when a label with this TTL ends, and the text of its start; undefined for a bad text. */
export type LabelTimes = (
  ttl: string,
  startAt: string,
) => { readonly startAt: string; readonly expiresMs: number } | undefined;

function invalid(what: string): { readonly ok: false; readonly error: string } {
  return err(`[PD:region:ErrRegionRuleContent]invalid region rule content, ${what}`);
}

function labelOf(given: unknown, times: LabelTimes): Result<RegionLabel, string> {
  const fields = new JsonFields(given, "labels");
  const label = { key: fields.text("key"), value: fields.text("value"), ttl: fields.text("ttl") };
  const startAt = fields.text("start_at");
  if (fields.wrong !== undefined) return invalid(fields.wrong);
  if (label.key === "") return invalid("empty region label key");
  if (label.value === "") return invalid("empty region label value");
  if (label.ttl === "") return ok({ ...label, startAt, expiresMs: undefined });
  const time = times(label.ttl, startAt);
  if (time === undefined) return invalid(`region label with invalid ttl info ${label.ttl} ${startAt}`.trimEnd());
  return ok({ ...label, ...time });
}

function rangeOfJson(given: unknown): Result<LabelRange, string> {
  const fields = new JsonFields(given, "data");
  const isWhole = isJsonObject(given) && "start_key" in given && "end_key" in given;
  const range = { startKey: fields.text("start_key"), endKey: fields.text("end_key") };
  if (fields.wrong !== undefined) return invalid(fields.wrong);
  if (!isWhole) return invalid("a key range needs start_key and end_key");
  const [start, end] = [keyOfHex(range.startKey), keyOfHex(range.endKey)];
  if (start === undefined) return err(badHexText(range.startKey));
  if (end === undefined) return err(badHexText(range.endKey));
  if (end.length > 0 && compareBytes(end, start) <= 0) return invalid("endKey should be greater than startKey");
  return ok(range);
}

/** Returns the values, or the first error. */
function allOf<T>(results: readonly Result<T, string>[]): Result<readonly T[], string> {
  const wrong = results.find((result) => !result.ok);
  if (wrong !== undefined && !wrong.ok) return wrong;
  return ok(results.flatMap((result) => (result.ok ? [result.value] : [])));
}

/** Returns the rule in parsed JSON. */
export function labelRuleFromJson(given: unknown, times: LabelTimes, nowMs: number): Result<LabelRule, string> {
  const fields = new JsonFields(given, "label rule");
  const [id, index, type] = [fields.text("id"), fields.whole("index"), fields.text("rule_type")];
  const labels = allOf(fields.list("labels").map((label) => labelOf(label, times)));
  const data = fields.list("data");
  if (fields.wrong !== undefined) return invalid(fields.wrong);
  if (id === "") return invalid("empty rule id");
  if (!labels.ok) return labels;
  if (labels.value.length === 0) return invalid("no region labels");
  const rule = aliveRule({ id, index, labels: labels.value, ranges: [] }, nowMs);
  if (rule === undefined) return invalid("region label with expired ttl");
  if (type !== KEY_RANGE) return invalid(`invalid rule type: ${type}`);
  const ranges = allOf(data.map(rangeOfJson));
  if (!ranges.ok) return ranges;
  return ranges.value.length === 0 ? invalid("no key ranges") : ok({ ...rule, ranges: ranges.value });
}

/** Returns the rule without its expired labels; undefined if none is left. */
export function aliveRule(rule: LabelRule, nowMs: number): LabelRule | undefined {
  const isAlive = ({ expiresMs }: RegionLabel): boolean => expiresMs === undefined || expiresMs >= nowMs;
  if (rule.labels.every(isAlive)) return rule;
  const labels = rule.labels.filter(isAlive);
  return labels.length === 0 ? undefined : { ...rule, labels };
}

/** A range of one rule that labels regions. */
export interface LabelledRange extends KeySpan {
  readonly rule: LabelRule;
}

/** Returns where labels apply, in key order. */
export function labelSegments(rules: Iterable<LabelRule>): readonly Segment<LabelledRange>[] {
  const ranges = [...rules].flatMap((rule) =>
    rule.ranges.map(({ endKey, startKey }) => {
      return { rule, startKey: keyOf(startKey), endKey: keyOf(endKey) };
    }),
  );
  return segmentsOf(ranges);
}

function keyOf(hex: string): Uint8Array {
  return keyOfHex(hex) ?? EMPTY_BYTES;
}

/** Returns the value of a label on the keys of a segment; of several rules the greatest index counts. */
export function labelValueIn(
  segment: Segment<LabelledRange> | undefined,
  key: string,
  nowMs: number,
): string | undefined {
  const found = (segment?.items ?? []).flatMap(({ rule }) => {
    const label = aliveRule(rule, nowMs)?.labels.find((candidate) => candidate.key === key);
    return label === undefined ? [] : [{ index: rule.index, value: label.value }];
  });
  return found.sort((a, b) => b.index - a.index)[0]?.value;
}

/** Returns a rule as PD's API and storage show it. */
export function labelRuleJson({ id, index, labels, ranges }: LabelRule) {
  return {
    id,
    index,
    labels: labels.map(({ key, value, ttl, startAt }) => {
      return { key, value, ttl: ttl || undefined, start_at: startAt || undefined };
    }),
    rule_type: KEY_RANGE,
    data: ranges.map(({ startKey, endKey }) => ({ start_key: startKey, end_key: endKey })),
  };
}
