/** Keeps the rules that label regions: checks requests, saves them, forgets labels whose time is over. */
import { err, ok, parseDuration, type Result } from "../../../base/index.js";
import type { Region } from "../../../format/region/index.js";
import {
  aliveRule,
  LABEL_RULES_MAX,
  type LabelledRange,
  type LabelRule,
  type LabelTimes,
  labelRuleFromJson,
  labelRuleJson,
  labelSegments,
  labelValueIn,
  type Segment,
  segmentAt,
} from "../../placement/index.js";
import { type KvChange, keyPath, loadRecords, recordChange } from "../../storage/index.js";
import { type RuleDeps, storedValue } from "./placement_manager.js";

/** Returns a time as PD writes it, in Go's UnixDate format: "Mon Jan  2 15:04:05 UTC 2006". */
function unixDate(ms: number): string {
  const [, weekday = "", day = "", month = "", year = "", time = ""] =
    /^(\w+), (\d+) (\w+) (\d+) ([\d:]+)/.exec(new Date(ms).toUTCString()) ?? [];
  return `${weekday} ${month} ${String(Number(day)).padStart(2)} ${time} UTC ${year}`;
}

export class LabelManager {
  private readonly rules = new Map<string, LabelRule>();
  /** Undefined after a change of `rules`. */
  private cut: readonly Segment<LabelledRange>[] | undefined;

  /** Loads what the directory holds. Err KV:Engine:Codec thrown for damaged records. */
  constructor(
    private readonly clusterId: bigint,
    private readonly deps: RuleDeps,
  ) {
    // Labels that ended while PD was down are read too, so that nothing counts as damaged.
    loadRecords(deps.kv, keyPath.regionLabelPrefix(clusterId), (_id, record) => {
      const rule = storedValue(labelRuleFromJson(record, this.times, 0));
      this.rules.set(rule.id, rule);
    });
  }

  /** Where labels apply, in key order. */
  get segments(): readonly Segment<LabelledRange>[] {
    this.cut ??= labelSegments(this.rules.values());
    return this.cut;
  }

  /** Returns the labels of a region. */
  labelsOf({ startKey }: Region): readonly { readonly key: string; readonly value: string }[] {
    const nowMs = this.deps.clock.nowMs();
    const segment = segmentAt(this.segments, startKey);
    const keys = (segment?.items ?? []).flatMap(({ rule }) => rule.labels.map(({ key }) => key));
    return [...new Set(keys)].flatMap((key) => {
      const value = labelValueIn(segment, key, nowMs);
      return value === undefined ? [] : [{ key, value }];
    });
  }

  /** All rules, in order of their ids. */
  all(): readonly LabelRule[] {
    return this.byIds([...this.rules.keys()].sort());
  }

  /** The rules with these ids; unknown ids are left out. */
  byIds(ids: readonly string[]): readonly LabelRule[] {
    const nowMs = this.deps.clock.nowMs();
    return ids.flatMap((id) => {
      const rule = this.rules.get(id);
      const alive = rule && aliveRule(rule, nowMs);
      return alive === undefined ? [] : [alive];
    });
  }

  /** Returns the rule in parsed JSON. */
  parse(given: unknown): Result<LabelRule, string> {
    return labelRuleFromJson(given, this.times, this.deps.clock.nowMs());
  }

  /** Deletes, then sets rules; all or none. Resolves when they are on disk. */
  async change(sets: readonly LabelRule[], deletes: readonly string[]): Promise<Result<undefined, string>> {
    const nowMs = this.deps.clock.nowMs();
    const ended = [...this.rules.values()].filter((rule) => aliveRule(rule, nowMs) === undefined);
    const next = new Map<string, LabelRule | undefined>();
    for (const id of [...ended.map((rule) => rule.id), ...deletes]) next.set(id, undefined);
    for (const rule of sets) next.set(rule.id, rule);
    if (this.rules.size + sets.length > LABEL_RULES_MAX)
      return err(`too many region label rules, at most ${LABEL_RULES_MAX}`);
    this.cut = undefined;
    const prefix = keyPath.regionLabelPrefix(this.clusterId);
    const changes: KvChange[] = [];
    for (const [id, rule] of next) {
      if (rule === undefined) this.rules.delete(id);
      else this.rules.set(id, rule);
      changes.push(recordChange(prefix, id, rule && labelRuleJson(rule)));
    }
    await this.deps.kvWriter.save(changes);
    return ok(undefined);
  }

  private readonly times: LabelTimes = (ttl, startAt) => {
    const ttlMs = parseDuration(ttl);
    const startMs = startAt === "" ? this.deps.clock.nowMs() : Date.parse(startAt);
    if (ttlMs === undefined || Number.isNaN(startMs)) return undefined;
    return { startAt: startAt || unixDate(startMs), expiresMs: startMs + ttlMs };
  };
}
