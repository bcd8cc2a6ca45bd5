/**
 * Rule checker: each region has the replicas that its placement rules or `replication.*` want, in their
 * roles, on live stores that stay, as far apart as the labels allow. PURE. Source: pd
 * pkg/schedule/checker/rule_checker.go, without witnesses; it does the work of replica_checker.go too.
 */
import type { PeerInfo } from "../../../format/region/index.js";
import {
  type Id,
  isDisconnected,
  isDown,
  isLearner,
  isLeaving,
  isPending,
  type RegionInfo,
  type StoreInfo,
  silenceMs,
} from "../../core/index.js";
import type { Built } from "../builder.js";
import {
  addPeerOperator,
  changeRoleOperator,
  movePeerOperator,
  removePeerOperator,
  transferLeaderOperator,
} from "../create_operator.js";
import { welcomesLeaders } from "../filters.js";
import type { Operator } from "../operator.js";
import {
  fitRegion,
  isSatisfied,
  type RegionFit,
  type ReplicaRule,
  type RuleFit,
  ruleAllows,
  rulesFor,
} from "../placement.js";
import { constraintsOfRule, leaderRank } from "../replica_constraints.js";
import { checkHeard } from "../steps.js";
import { type CheckContext, reported, stuck } from "./context.js";
import { betterStore, storeToAdd } from "./replica_strategy.js";

type Loss = "down" | "offline";

/** What PD calls the checker, its events and its operators. Metrics and `ctl operator` show these names. */
const BY_RULES = {
  checker: "rule_checker",
  add: "add-rule-peer",
  promote: "fix-peer-role",
  replace: (loss: Loss) => `replace-rule-${loss}-peer`,
  remove: (_isLearner: boolean, _loss: Loss | undefined): string => "remove-orphan-peer",
  noStore: ({ groupId, id }: ReplicaRule, loss?: Loss): readonly [event: string, what: string] =>
    loss === undefined
      ? ["no-store-add", `add-rule-peer: ${groupId}/${id}`]
      : ["no-store-replace", `replace-rule-${loss}-peer`],
};
const BY_REPLICATION: typeof BY_RULES = {
  checker: "replica_checker",
  add: "make-up-replica",
  promote: "promote-learner",
  replace: (loss) => `replace-${loss}-replica`,
  remove: (isLearner, loss) => (isLearner ? "remove-orphan-learner" : `remove-extra-${loss ? `${loss}-` : ""}replica`),
  noStore: (_, loss) => (loss === undefined ? ["no-target-store", "make-up"] : [`no-store-${loss}`, `replace-${loss}`]),
};

/** One region under check. */
interface Check {
  readonly context: CheckContext;
  readonly region: RegionInfo;
  readonly fit: RegionFit;
  readonly names: typeof BY_RULES;
}

/** Returns the operator that the region needs most, if it needs one and one is possible. */
export function checkRules(context: CheckContext, region: RegionInfo): Operator | undefined {
  const rules = rulesFor(context.cluster, region.meta);
  const names = rules[0]?.constraints === undefined ? BY_REPLICATION : BY_RULES;
  context.metrics.checker(names.checker, "check");
  const check = { context, region, names, fit: fitRegion(context, region, rules) };
  const first = fixOrphans(check);
  if (first !== undefined) return first;
  for (const ruleFit of check.fit.fits) {
    const operator =
      addMissing(check, ruleFit) ??
      replaceLost(check, ruleFit, "down") ??
      replaceLost(check, ruleFit, "offline") ??
      fixRoles(check, ruleFit) ??
      improve(check, ruleFit);
    if (operator !== undefined) return operator;
  }
  return undefined;
}

function done({ context, names, region }: Check, built: Built): Operator | undefined {
  return reported(context, region, names.checker, built);
}

function lacksStore(check: Check, rule: ReplicaRule, reason: string, loss?: Loss): undefined {
  const [event, what] = check.names.noStore(rule, loss);
  stuck(check.context, check.region, check.names.checker, event, `${what}: ${reason}`);
}

function roleOf({ role }: ReplicaRule): "learner" | "voter" {
  return role === "learner" ? "learner" : "voter";
}

function storesOf({ context }: Check, { peers }: RuleFit, without?: Id): StoreInfo[] {
  return peers
    .filter(({ storeId }) => storeId !== without)
    .flatMap(({ storeId }) => context.cluster.basic.getStore(storeId) ?? []);
}

function isWell({ context, region }: Check, peer: PeerInfo): boolean {
  const { basic } = context.cluster;
  const store = basic.getStore(peer.storeId);
  const isHeard = store !== undefined && !isDisconnected(store, context.cluster.nowMs());
  return isHeard && !isDown(region, peer.id) && !isPending(region, peer.id);
}

/** Judges by how long the store has been silent, not the peer: a peer alone may come back any time. */
export function lossOf(
  { context: { cluster }, region }: Pick<Check, "context" | "region">,
  peer: PeerInfo,
): Loss | undefined {
  const { basic, config } = cluster;
  const store = basic.getStore(peer.storeId);
  if (store === undefined) return undefined;
  const isDead = isDown(region, peer.id) && silenceMs(store, cluster.nowMs()) > config.maxStoreDownTimeMs;
  if (isDead && config.enableRemoveDownReplica) return "down";
  return isLeaving(store.meta) && config.enableReplaceOfflineReplica ? "offline" : undefined;
}

function remove(check: Check, peer: PeerInfo): Operator | undefined {
  const loss = lossOf(check, peer);
  const desc = check.names.remove(isLearner(peer), loss);
  const info = { desc, kind: "replica", isUrgent: loss !== undefined } as const;
  return done(check, removePeerOperator(check.context, check.region, peer.storeId, info));
}

/**
 * Removes a replica that no rule wants: any once all rules have well replicas in their roles. A learner, or
 * a replica on a dead store, goes once the roles are filled. Before that only one that is not well goes, if there
 * is another to spare.
 */
function fixOrphans(check: Check): Operator | undefined {
  const { fits, orphans } = check.fit;
  if (orphans.length === 0) return undefined;
  const isComplete = fits.every(isSatisfied);
  const isSafe = isComplete && fits.every(({ peers }) => peers.every((it) => isWell(check, it)));
  const { enableRemoveExtraReplica } = check.context.cluster.config;
  const free = orphans.filter((it) => enableRemoveExtraReplica || isLearner(it) || lossOf(check, it) !== undefined);
  const ill = free.find((peer) => !isWell(check, peer));
  const useless = free.find((it) => isComplete && (isLearner(it) || lossOf(check, it) === "down"));
  const old = useless ?? (isSafe ? (ill ?? free.at(-1)) : orphans.length > 1 ? ill : undefined);
  return old && remove(check, old);
}

function addMissing(check: Check, ruleFit: RuleFit): Operator | undefined {
  const { context, fit, names, region } = check;
  const { peers, rule } = ruleFit;
  if (peers.length >= rule.count || !context.cluster.config.enableMakeUpReplica) return undefined;
  const choice = storeToAdd(context, region, storesOf(check, ruleFit), constraintsOfRule(rule));
  if (choice.storeId === undefined) return freeStore(check, ruleFit) ?? lacksStore(check, rule, choice.reason);
  // A replica that no rule wants makes room at once: it would be removed next.
  const orphan = fit.orphans.find((peer) => !isWell(check, peer)) ?? fit.orphans[0];
  const to = { storeId: choice.storeId, role: roleOf(rule) } as const;
  const info = { desc: names.add, kind: "replica", isUrgent: true } as const;
  if (orphan === undefined || roleOf(rule) !== (isLearner(orphan) ? "learner" : "voter"))
    return done(check, addPeerOperator(context, region, to, info));
  const replaced = { ...info, desc: "replace-rule-orphan-peer" };
  return done(check, movePeerOperator(context, region, orphan.storeId, to.storeId, replaced));
}

/**
 * When the only stores for a rule hold replicas of other rules, one of those moves elsewhere; its old
 * place then counts for the rule that lacks one.
 */
function freeStore(check: Check, lacking: RuleFit): Operator | undefined {
  const { context, fit, names, region } = check;
  const place = constraintsOfRule(lacking.rule);
  for (const other of fit.fits) {
    if (other === lacking || !isSatisfied(other)) continue;
    for (const store of storesOf(check, other).filter((one) => place.allows(one))) {
      const beside = storesOf(check, other, store.meta.id);
      const { storeId } = storeToAdd(context, region, beside, constraintsOfRule(other.rule));
      if (storeId === undefined) continue;
      const info = { desc: names.add, kind: "replica", isUrgent: true } as const;
      return done(check, addPeerOperator(context, region, { storeId, role: roleOf(other.rule) }, info));
    }
  }
  return undefined;
}

/** Replaces a replica on a store that is dead, or that is being removed. */
function replaceLost(check: Check, ruleFit: RuleFit, loss: Loss): Operator | undefined {
  const { context, fit, names, region } = check;
  const { peers, rule } = ruleFit;
  const isVoter = roleOf(rule) === "voter";
  // The fit prefers the lost replica only because it is further from the others.
  const standsIn = (orphan: PeerInfo): boolean =>
    isLearner(orphan) !== isVoter &&
    isWell(check, orphan) &&
    lossOf(check, orphan) === undefined &&
    ruleAllows(rule, context.cluster.basic.getStore(orphan.storeId));
  for (const peer of peers) {
    if (lossOf(check, peer) !== loss) continue;
    if (fit.orphans.some(standsIn)) return remove(check, peer);
    const others = storesOf(check, ruleFit, peer.storeId);
    const choice = storeToAdd(context, region, others, constraintsOfRule(rule));
    if (choice.storeId === undefined) {
      lacksStore(check, rule, choice.reason, loss);
      continue;
    }
    const info = { desc: names.replace(loss), kind: "replica", isUrgent: true } as const;
    const to = choice.storeId;
    return done(check, movePeerOperator(context, region, peer.storeId, to, info, isVoter));
  }
  return undefined;
}

function fixRoles(check: Check, { misplaced, rule }: RuleFit): Operator | undefined {
  const { context, names, region } = check;
  for (const peer of misplaced) {
    const info = (desc: string) => ({ desc, kind: "replica" }) as const;
    const isLeader = region.leader?.id === peer.id;
    if (isLearner(peer) && rule.role !== "learner") {
      if (isWell(check, peer))
        return done(check, changeRoleOperator(context, region, peer.storeId, "voter", info(names.promote)));
      // A learner on a silent store only keeps another store from getting the replica.
      if (checkHeard(context.cluster, peer.storeId) !== undefined) {
        const removal = info("remove-orphan-learner");
        return done(check, removePeerOperator(context, region, peer.storeId, removal));
      }
    } else if (rule.role === "learner") {
      return done(check, changeRoleOperator(context, region, peer.storeId, "learner", info("fix-demote-voter")));
    } else if (rule.role === "leader" && !isLeader) {
      if (!mayLead(check, peer)) continue;
      const desc = info("fix-leader-role");
      return done(check, transferLeaderOperator(context, region, peer.storeId, desc));
    } else if (rule.role === "follower" && isLeader) {
      const to = region.meta.peers.find((other) => other !== peer && mayLead(check, other));
      if (to === undefined) return stuck(context, region, names.checker, "no-new-leader", "no other store may lead");
      const desc = info("fix-follower-role");
      return done(check, transferLeaderOperator(context, region, to.storeId, desc));
    }
  }
  return undefined;
}

function mayLead(check: Check, peer: PeerInfo): boolean {
  const { context, region } = check;
  const store = context.cluster.basic.getStore(peer.storeId);
  if (store === undefined || isLearner(peer) || !isWell(check, peer)) return false;
  return welcomesLeaders(context, store) && leaderRank(context, region, store) === 0;
}

function improve(check: Check, ruleFit: RuleFit): Operator | undefined {
  const { context, region } = check;
  if (!context.cluster.config.enableLocationReplacement) return undefined;
  const place = constraintsOfRule(ruleFit.rule);
  const better = betterStore(context, region, storesOf(check, ruleFit), place);
  if (better === undefined) return undefined;
  const info = { desc: "move-to-better-location", kind: "replica" } as const;
  return done(check, movePeerOperator(context, region, better.from, better.to, info));
}
