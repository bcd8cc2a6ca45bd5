/** The argument of an aggregate. TiDB sends it without a cast, whatever the aggregate computes with. */
import { tipb } from "../../../format/pb/tipb/index.js";
import { PlanError } from "../errors.js";
import { castNode } from "../expr/build.js";
import type { EvalContext } from "../expr/context.js";
import { KIND_NAMES } from "../expr/functions/kinds.js";
import type { ExprNode } from "../expr/node.js";
import { fieldTypeOf, kindOf, TYPE } from "../field_type.js";

const { ExprType } = tipb;
const CAST_TYPES = { Int: TYPE.longlong, Real: TYPE.double } as const;

/** Returns what an aggregate computes with; undefined if it takes values as they are. */
function operandOf({ fieldType, tp }: tipb.IExpr): keyof typeof CAST_TYPES | undefined {
  switch (tp) {
    case ExprType.Agg_BitAnd:
    case ExprType.Agg_BitOr:
    case ExprType.Agg_BitXor:
      return "Int";
    case ExprType.Sum:
    case ExprType.Avg:
      return kindOf(fieldTypeOf(fieldType)) === "real" ? "Real" : undefined;
    case ExprType.VarPop:
    case ExprType.VarSamp:
    case ExprType.Variance:
      return "Real";
    default:
      return undefined;
  }
}

/** Builds the argument, with a cast if it needs one. Integers and enums are numbers already. */
export function argumentOf(aggregate: tipb.IExpr, build: (expr: tipb.IExpr) => ExprNode, ctx: EvalContext): ExprNode {
  const children = aggregate.children ?? [];
  if (children.length !== 1) throw new PlanError(`Expect 1 parameter, but got ${children.length}`);
  const node = build(children[0] as tipb.IExpr);
  const to = operandOf(aggregate);
  if (to === undefined || ["int", "enum", KIND_NAMES[to]].includes(node.kind)) return node;
  return castNode(node, to, { tp: CAST_TYPES[to] }, ctx);
}
