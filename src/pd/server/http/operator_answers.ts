/** Operators as the HTTP API and the dashboard show them. Source: pd pkg/schedule/operator. */
import { pdpb } from "../../../format/pb/index.js";
import { type Operator, type OperatorKind, type OperatorStatus, stepText } from "../../schedule/index.js";
import { OPERATOR_STATUS } from "../grpc/schedule.js";
import { durationText } from "./answers.js";
import type { Json } from "./json.js";
import type { HttpDeps } from "./route.js";

/** OpKind of v8.5.0, the version that PD names here. Later releases have moved the bits. */
const KIND_BITS: Readonly<Record<OperatorKind, number>> = {
  admin: 1,
  merge: 2,
  replica: 8,
  split: 16,
  "hot-region": 32,
  region: 64,
  leader: 128,
};
const STATUS_NUMBERS: Readonly<Record<OperatorStatus, number>> = {
  created: 0,
  started: 1,
  success: 2,
  cancelled: 3,
  replaced: 4,
  expired: 5,
  timeout: 6,
};

/** Returns a monotonic time as wall time. */
function timeText({ monotonicMs, nowMs }: OperatorClock, atMs: number): string {
  return new Date(nowMs() - (monotonicMs() - atMs)).toISOString();
}

/** The clocks that the times of operators refer to. */
export type OperatorClock = Pick<HttpDeps, "monotonicMs" | "nowMs">;

/** Returns an operator with its state and steps. */
export function operatorJson(deps: OperatorClock, operator: Operator): { readonly [key: string]: Json | undefined } {
  const { finishedMs } = operator;
  return {
    region_id: operator.regionId,
    desc: operator.desc,
    brief: operator.brief,
    kind: operator.kinds.join(","),
    status: operator.status,
    reason: operator.reason,
    steps: operator.steps.map(stepText),
    current_step: operator.currentStep,
    region_epoch: { conf_ver: operator.confVer, version: operator.version },
    details: operator.details,
    start_time: timeText(deps, operator.startedMs),
    finish_time: finishedMs === 0 ? undefined : timeText(deps, finishedMs),
    seconds: ((finishedMs === 0 ? deps.monotonicMs() : finishedMs) - operator.startedMs) / 1000,
  };
}

/** Returns the same as PD's OpObject, whose kind and status are numbers. */
export function opObjectJson(deps: OperatorClock, operator: Operator): Json {
  const named = operatorJson(deps, operator);
  return {
    ...named,
    kind: operator.kinds.reduce((bits, kind) => bits | KIND_BITS[kind], 0),
    kind_name: named.kind,
    status: STATUS_NUMBERS[operator.status],
    status_name: named.status,
    timeout: durationText(operator.timeoutMs),
  };
}

/** Returns an operator as a line of pd-ctl's lists. */
export function operatorText(deps: OperatorClock, operator: Operator): string {
  const { finishedMs, reason, status } = operator;
  const end = finishedMs === 0 ? "" : ` at ${timeText(deps, finishedMs)}`;
  return `${operator} ${status}${end}${reason === "" ? "" : `: ${reason}`}`;
}

/** Returns an operator as PD writes its OpWithStatus. */
export function opWithStatusText(deps: OperatorClock, operator: Operator): string {
  const status = pdpb.OperatorStatus[OPERATOR_STATUS[operator.status]];
  return `status: ${status}, operator: ${operatorText(deps, operator)}`;
}
