/** What stores and PD exchange in an unsafe recovery (src/pd/recovery/README.md), and its protobuf. PURE. */
import type { rutilepb } from "../pb/index.js";
import { idFromPb, regionFromPb, regionToPb } from "./proto.js";
import type { Region } from "./region.js";

export interface ReplicaReport {
  /** Without peers if the replica has no data yet. */
  readonly region: Region;
  /** It leads, has applied an entry of its own term, and has prepared no merge. */
  readonly isServing: boolean;
  readonly isFrozen: boolean;
  /** The end of its log, without an entry that would remove the replica and what follows that. */
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly appliedIndex: number;
  /** Whether an order to commit would apply further entries, and whether a merge is among them. */
  readonly canCommit: boolean;
  readonly hasCommitMerge: boolean;
}

export interface RecoveryReport {
  readonly storeId: number;
  /** The step that the store has carried out. 0: it is not done, and reports no replicas. */
  readonly step: number;
  readonly replicas: readonly ReplicaReport[];
}

/** A frozen replica is destroyed. New regions inherit the data in their ranges; the rest is deleted. */
export interface Replacement {
  readonly regionId: number;
  readonly heirs: readonly Region[];
}

/** Orders to one store. Each is safe to repeat. */
export interface RecoveryPlan {
  readonly step: number;
  /** Regions whose replica stops taking part in Raft. */
  readonly freezes: readonly number[];
  /** Regions whose frozen replica applies its log, committed or not. */
  readonly commits: readonly number[];
  readonly replacements: readonly Replacement[];
  /** New regions without data. */
  readonly creates: readonly Region[];
}

export function recoveryReportToPb(report: RecoveryReport): rutilepb.IReportRequest {
  const replicas = report.replicas.map((replica) => ({
    ...replica,
    region: regionToPb(replica.region),
  }));
  return { ...report, replicas };
}

/** Throws MalformedWire as idFromPb. */
export function recoveryReportFromPb(request: rutilepb.ReportRequest): RecoveryReport {
  return {
    storeId: idFromPb(request.storeId),
    step: idFromPb(request.step),
    replicas: request.replicas.map((replica) => ({
      region: regionFromPb(replica.region ?? {}),
      isServing: replica.isServing,
      isFrozen: replica.isFrozen,
      lastTerm: idFromPb(replica.lastTerm),
      lastIndex: idFromPb(replica.lastIndex),
      appliedIndex: idFromPb(replica.appliedIndex),
      canCommit: replica.canCommit,
      hasCommitMerge: replica.hasCommitMerge,
    })),
  };
}

export function recoveryPlanToPb(plan: RecoveryPlan): rutilepb.IPlan {
  return {
    step: plan.step,
    freezes: [...plan.freezes],
    commits: [...plan.commits],
    replacements: plan.replacements.map(({ heirs, regionId }) => ({
      regionId,
      heirs: heirs.map(regionToPb),
    })),
    creates: plan.creates.map(regionToPb),
  };
}

/** Throws MalformedWire as idFromPb. */
export function recoveryPlanFromPb(plan: rutilepb.Plan): RecoveryPlan {
  return {
    step: idFromPb(plan.step),
    freezes: plan.freezes.map(idFromPb),
    commits: plan.commits.map(idFromPb),
    replacements: plan.replacements.map(({ heirs, regionId }) => ({
      regionId: idFromPb(regionId),
      heirs: heirs.map(regionFromPb),
    })),
    creates: plan.creates.map(regionFromPb),
  };
}
