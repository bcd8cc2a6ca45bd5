/**
 * Placement rules: how many replicas of a key range belong on which stores, and in which role. Rules
 * have groups. PURE. Values, their JSON, and the checks of one rule; error texts are PD's.
 * Source: pd pkg/schedule/placement/{rule,label_constraint,rule_manager}.go.
 */
import {
  compareBytes,
  err,
  fromHex,
  JsonFields,
  ok,
  type Result,
  rethrowAssertion,
  toHex,
  utf8,
} from "../../base/index.js";

const ROLES = ["voter", "leader", "follower", "learner"] as const;
export type RuleRole = (typeof ROLES)[number];

const OPS = ["in", "notIn", "exists", "notExists"] as const;

/** What the labels of a store must be. */
export interface LabelConstraint {
  readonly key: string;
  readonly op: (typeof OPS)[number];
  readonly values: readonly string[];
}

export interface Rule {
  readonly groupId: string;
  /** Unique in its group. */
  readonly id: string;
  /** Rules of a group apply in this order, then by id. */
  readonly index: number;
  /** Whether the rules before it in its group do not count. */
  readonly override: boolean;
  readonly startKey: Uint8Array;
  /** Empty = no end. */
  readonly endKey: Uint8Array;
  readonly role: RuleRole;
  readonly isWitness: boolean;
  readonly count: number;
  readonly constraints: readonly LabelConstraint[];
  readonly locationLabels: readonly string[];
  readonly isolationLevel: string;
  /** How often it was changed. */
  readonly version: number;
  /** Seconds since the Unix epoch. */
  readonly createdAt: number;
}

export interface RuleGroup {
  readonly id: string;
  readonly index: number;
  /** Whether groups before it do not count. */
  readonly override: boolean;
}

/** The rule that stands for `replication.*`; a cluster without placement policies has only this. */
export const DEFAULT_RULE = { groupId: "pd", id: "default" } as const;

const NAME_MAX = 1024;

type Labels = readonly { readonly key: string; readonly value: string }[];

/** Returns the name of a rule among all rules; also its name on disk, as PD writes it. */
export function ruleKey(groupId: string, id: string): string {
  return `${toHex(utf8(groupId))}-${toHex(utf8(id))}`;
}

export function invalidRuleText(what: string): string {
  return `[PD:placement:ErrRuleContent]invalid rule content, ${what}`;
}

function invalid(what: string): { readonly ok: false; readonly error: string } {
  return err(invalidRuleText(what));
}

/** Returns the bytes of a hex key in JSON; undefined for anything else. */
export function keyOfHex(text: string): Uint8Array | undefined {
  try {
    return fromHex(text);
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

export function badHexText(text: string): string {
  return `[PD:hex:ErrHexDecodingString]decode string ${text} error`;
}

function constraintOf(given: unknown): Result<LabelConstraint, string> {
  const fields = new JsonFields(given, "label_constraints");
  const [key, op, values] = [fields.text("key"), fields.text("op"), fields.texts("values")];
  if (fields.wrong !== undefined) return invalid(fields.wrong);
  const known = OPS.find((name) => name === op);
  return known === undefined ? invalid(`invalid op ${op}`) : ok({ key, op: known, values });
}

/** Returns the rule in parsed JSON. `groupId` is that of the bundle around it, if there is one. */
export function ruleFromJson(given: unknown, groupId = ""): Result<Rule, string> {
  const fields = new JsonFields(given, "rule");
  const [start, end] = [fields.text("start_key"), fields.text("end_key")];
  const role = fields.text("role");
  const constraints = fields.list("label_constraints").map(constraintOf);
  const rule = {
    groupId: fields.text("group_id") || groupId,
    id: fields.text("id"),
    index: fields.whole("index"),
    override: fields.flag("override"),
    startKey: keyOfHex(start),
    endKey: keyOfHex(end),
    role: ROLES.find((name) => name === role),
    isWitness: fields.flag("is_witness"),
    count: fields.whole("count"),
    constraints: constraints.flatMap((constraint) => (constraint.ok ? [constraint.value] : [])),
    locationLabels: fields.texts("location_labels"),
    isolationLevel: fields.text("isolation_level"),
    version: fields.whole("version"),
    createdAt: fields.whole("create_timestamp"),
  };
  const { endKey, startKey } = rule;
  if (fields.wrong !== undefined) return invalid(fields.wrong);
  if (startKey === undefined) return err(badHexText(start));
  if (endKey === undefined) return err(badHexText(end));
  if (endKey.length > 0 && compareBytes(endKey, startKey) <= 0)
    return invalid("endKey should be greater than startKey");
  if (groupId !== "" && rule.groupId !== groupId)
    return invalid(`rule group ${rule.groupId} does not match group ID ${groupId}`);
  if (rule.groupId === "") return invalid("group ID should not be empty");
  if (rule.id === "") return invalid("ID should not be empty");
  if (rule.id.length > NAME_MAX || rule.groupId.length > NAME_MAX)
    return invalid(`an ID has at most ${NAME_MAX} letters`);
  if (rule.role === undefined) return invalid(`invalid role ${role}`);
  if (rule.count <= 0) return invalid(`invalid count ${rule.count}`);
  if (rule.role === "leader" && rule.count > 1) return invalid(`define multiple leaders by count ${rule.count}`);
  const wrong = constraints.find((constraint) => !constraint.ok);
  if (wrong !== undefined && !wrong.ok) return wrong;
  return ok({ ...rule, startKey, endKey, role: rule.role });
}

/** Returns a rule as PD's API and storage show it; what Go's `omitempty` leaves out is undefined. */
export function ruleJson(rule: Rule) {
  return {
    group_id: rule.groupId,
    id: rule.id,
    index: rule.index || undefined,
    override: rule.override || undefined,
    start_key: toHex(rule.startKey),
    end_key: toHex(rule.endKey),
    role: rule.role,
    is_witness: rule.isWitness,
    count: rule.count,
    label_constraints: rule.constraints.length === 0 ? undefined : rule.constraints.map(shown),
    location_labels: rule.locationLabels.length === 0 ? undefined : rule.locationLabels,
    isolation_level: rule.isolationLevel || undefined,
    version: rule.version || undefined,
    create_timestamp: rule.createdAt || undefined,
  };
}

function shown({ key, op, values }: LabelConstraint) {
  return { key, op, values: values.length === 0 ? undefined : values };
}

/** Returns the group in parsed JSON. */
export function groupFromJson(given: unknown, names: GroupNames = GROUP): Result<RuleGroup, string> {
  const fields = new JsonFields(given, "rule group");
  const group = {
    id: fields.text(names.id),
    index: fields.whole(names.index),
    override: fields.flag(names.override),
  };
  return fields.wrong === undefined ? ok(group) : invalid(fields.wrong);
}

/** What the fields of a group are called. */
export interface GroupNames {
  readonly id: string;
  readonly index: string;
  readonly override: string;
}

const GROUP: GroupNames = { id: "id", index: "index", override: "override" };

export function groupJson({ id, index, override }: RuleGroup) {
  return { id: id || undefined, index: index || undefined, override: override || undefined };
}

function satisfies(labels: Labels, { key, op, values }: LabelConstraint): boolean {
  const value = labels.find((label) => label.key.toLowerCase() === key.toLowerCase())?.value ?? "";
  if (op === "in") return value !== "" && values.includes(value);
  if (op === "notIn") return value === "" || !values.includes(value);
  return (op === "exists") === (value !== "");
}

/** Stores with such a label take no replicas, unless a rule names the label. */
function isExclusive(key: string): boolean {
  return key.startsWith("$") || key === "engine" || key === "exclusive";
}

/** Returns whether a store with these labels may hold replicas of the rule. */
export function matchesStore({ constraints }: Pick<Rule, "constraints">, labels: Labels): boolean {
  const isReserved = labels.some(
    ({ key }) => isExclusive(key) && !constraints.some((constraint) => constraint.key === key),
  );
  return !isReserved && constraints.every((constraint) => satisfies(labels, constraint));
}
