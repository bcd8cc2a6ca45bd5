/**
 * Rule checker: each region has the replicas that its placement rules want, in their roles, on live
 * stores that stay, as far apart as the rules' labels allow. PURE. Source: pd
 * pkg/schedule/checker/rule_checker.go, without witnesses.
 */
import type { PeerInfo } from "../../../format/region/index.js";
import {
  type Id,
  isDisconnected,
  isDown,
  isLearner,
  isPending,
  isRemoved,
  isRemoving,
  type RegionInfo,
  type StoreInfo,
  silenceMs,
} from "../../core/index.js";
import type { Rule } from "../../placement/index.js";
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
import { leaderRank, placeOfRule } from "../place.js";
import { fitRegion, isSatisfied, type RegionFit, type RuleFit } from "../placement.js";
import { checkHeard } from "../steps.js";
import type { CheckContext } from "./context.js";
import { betterStore, storeToAdd } from "./replica_strategy.js";

const NAME = "rule_checker";

/** One region under check. */
interface Check {
  readonly context: CheckContext;
  readonly region: RegionInfo;
  readonly fit: RegionFit;
}

/** Returns the operator that the region needs most, if it needs one and one is possible. */
export function checkRules(
  context: CheckContext,
  region: RegionInfo,
  rules: readonly Rule[],
): Operator | undefined {
  context.metrics.checker(NAME, "check");
  const check = { context, region, fit: fitRegion(context, region, rules) };
  const first = fixOrphans(check);
  if (first !== undefined) return first;
  for (const ruleFit of check.fit.fits) {
    const operator =
      addMissing(check, ruleFit) ??
      replaceLost(check, ruleFit) ??
      fixRoles(check, ruleFit) ??
      improve(check, ruleFit);
    if (operator !== undefined) return operator;
  }
  return undefined;
}

function done({ context, region }: Check, built: Built): Operator | undefined {
  context.metrics.checker(NAME, built.ok ? "new-operator" : "create-operator-fail");
  if (!built.ok) context.explain(region, NAME, built.error);
  return built.ok ? built.value : undefined;
}

function stuck({ context, region }: Check, event: string, reason: string): undefined {
  context.metrics.checker(NAME, event);
  context.explain(region, NAME, reason);
}

function roleOf({ role }: Rule): "learner" | "voter" {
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

/**
 * Removes a replica that no rule wants: any once all rules have well replicas in their roles, before
 * that only one that is not well itself, if there are others to spare.
 */
function fixOrphans(check: Check): Operator | undefined {
  const { context, fit, region } = check;
  const { fits, orphans } = fit;
  if (orphans.length === 0) return undefined;
  const isSafe = fits.every(
    (one) => isSatisfied(one) && one.peers.every((peer) => isWell(check, peer)),
  );
  const spare = orphans.length > 1 ? orphans.find((peer) => !isWell(check, peer)) : undefined;
  const old = isSafe ? (orphans.find((peer) => !isWell(check, peer)) ?? orphans[0]) : spare;
  if (old === undefined) return undefined;
  const info = { desc: "remove-orphan-peer", kind: "replica" } as const;
  return done(check, removePeerOperator(context, region, old.storeId, info));
}

function addMissing(check: Check, ruleFit: RuleFit): Operator | undefined {
  const { context, fit, region } = check;
  const { peers, rule } = ruleFit;
  if (peers.length >= rule.count) return undefined;
  const choice = storeToAdd(context, region, storesOf(check, ruleFit), placeOfRule(rule));
  if (choice.storeId === undefined) {
    const event = `${rule.groupId}/${rule.id}: ${choice.reason}`;
    return freeStore(check, ruleFit) ?? stuck(check, "no-store-add", `add-rule-peer: ${event}`);
  }
  // A replica that no rule wants makes room at once: it would be removed next.
  const orphan = fit.orphans.find((peer) => !isWell(check, peer)) ?? fit.orphans[0];
  const to = { storeId: choice.storeId, role: roleOf(rule) } as const;
  const info = { desc: "add-rule-peer", kind: "replica", isUrgent: true } as const;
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
  const { context, fit, region } = check;
  const place = placeOfRule(lacking.rule);
  for (const other of fit.fits) {
    if (other === lacking || !isSatisfied(other)) continue;
    for (const store of storesOf(check, other).filter((one) => place.allows(one))) {
      const beside = storesOf(check, other, store.meta.id);
      const { storeId } = storeToAdd(context, region, beside, placeOfRule(other.rule));
      if (storeId === undefined) continue;
      const info = { desc: "add-rule-peer", kind: "replica", isUrgent: true } as const;
      return done(
        check,
        addPeerOperator(context, region, { storeId, role: roleOf(other.rule) }, info),
      );
    }
  }
  return undefined;
}

/** Replaces a replica on a store that is dead, or that is being removed. */
function replaceLost(check: Check, ruleFit: RuleFit): Operator | undefined {
  const { context, region } = check;
  const { config, basic } = context.cluster;
  const place = placeOfRule(ruleFit.rule);
  for (const { id, storeId } of ruleFit.peers) {
    const store = basic.getStore(storeId);
    if (store === undefined) continue;
    const isLeaving = isRemoving(store.meta) || isRemoved(store.meta);
    const isLost =
      isDown(region, id) && silenceMs(store, context.cluster.nowMs()) > config.maxStoreDownTimeMs;
    if (!isLost && !isLeaving) continue;
    const status = isLost ? "down" : "offline";
    const choice = storeToAdd(context, region, storesOf(check, ruleFit, storeId), place);
    if (choice.storeId === undefined) {
      stuck(check, "no-store-replace", `replace-rule-${status}-peer: ${choice.reason}`);
      continue;
    }
    const info = { desc: `replace-rule-${status}-peer`, kind: "replica", isUrgent: true } as const;
    const isVoter = roleOf(ruleFit.rule) === "voter";
    const to = choice.storeId;
    return done(check, movePeerOperator(context, region, storeId, to, info, isVoter));
  }
  return undefined;
}

function fixRoles(check: Check, { misplaced, rule }: RuleFit): Operator | undefined {
  const { context, region } = check;
  for (const peer of misplaced) {
    const info = (desc: string) => ({ desc, kind: "replica" }) as const;
    const isLeader = region.leader?.id === peer.id;
    if (isLearner(peer) && rule.role !== "learner") {
      if (isWell(check, peer))
        return done(
          check,
          changeRoleOperator(context, region, peer.storeId, "voter", info("fix-peer-role")),
        );
      // A learner on a silent store only keeps another store from getting the replica.
      if (checkHeard(context.cluster, peer.storeId) !== undefined) {
        const removal = info("remove-orphan-learner");
        return done(check, removePeerOperator(context, region, peer.storeId, removal));
      }
    } else if (rule.role === "learner") {
      return done(
        check,
        changeRoleOperator(context, region, peer.storeId, "learner", info("fix-demote-voter")),
      );
    } else if (rule.role === "leader" && !isLeader) {
      if (!mayLead(check, peer)) continue;
      const desc = info("fix-leader-role");
      return done(check, transferLeaderOperator(context, region, peer.storeId, desc));
    } else if (rule.role === "follower" && isLeader) {
      const to = region.meta.peers.find((other) => other !== peer && mayLead(check, other));
      if (to === undefined) return stuck(check, "no-new-leader", "no other store may lead");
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
  const place = placeOfRule(ruleFit.rule);
  const better = betterStore(context, region, storesOf(check, ruleFit), place);
  if (better === undefined) return undefined;
  const info = { desc: "move-to-better-location", kind: "replica" } as const;
  return done(check, movePeerOperator(context, region, better.from, better.to, info));
}
