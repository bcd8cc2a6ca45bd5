/**
 * Turns expressions of a plan into nodes. What does not fit is refused here, by name, before any row is
 * read: clients show the text.
 */
import { EMPTY_BYTES } from "../../../base/index.js";
import { tipb } from "../../../format/pb/tipb/index.js";
import { bitBytes, enumName } from "../datum/chunk.js";
import { storedTime } from "../datum/datum.js";
import { readDecimal } from "../datum/decimal.js";
import { asBits, type Int, readIntBe } from "../datum/integer.js";
import { readReal } from "../datum/real.js";
import type { Value } from "../datum/value.js";
import { PlanError } from "../errors.js";
import { type EvalKind, type FieldType, fieldTypeOf, isUnsigned, kindOf, TYPE } from "../field_type.js";
import type { EvalContext } from "./context.js";
import "./functions/index.js";
import { kindNameOf } from "./functions/kinds.js";
import {
  ColumnNode,
  ConstantNode,
  converted,
  type ExprNode,
  FunctionNode,
  ListNode,
  type ListScalar,
  type Scalar,
} from "./node.js";
import { argumentKind, type Signature, signatureOf } from "./signature.js";
import { vectorOf } from "./vectors.js";

/** Deeper expressions are refused: they would exhaust the stack. */
const DEPTH_MAX = 1000;

/** Returns the node of an expression over columns of `schema`. */
export function buildExpr(expr: tipb.IExpr, schema: readonly FieldType[], ctx: EvalContext, depth = 0): ExprNode {
  if (depth > DEPTH_MAX) throw new PlanError("the expression is nested too deeply");
  const tp = expr.tp ?? 0;
  if (tp === tipb.ExprType.ColumnRef) return columnNode(expr, schema, kindNeeded);
  if (tp === tipb.ExprType.ScalarFunc) return functionNode(expr, schema, ctx, depth);
  const type = fieldTypeOf(expr.fieldType);
  return new ConstantNode(type, kindNeeded(type), constantOf(expr, type, ctx));
}

/** As `buildExpr`, but it also passes on a column that no function can read: a SET, as its number. */
export function buildProjected(expr: tipb.IExpr, schema: readonly FieldType[], ctx: EvalContext): ExprNode {
  if (expr.tp !== tipb.ExprType.ColumnRef) return buildExpr(expr, schema, ctx);
  return columnNode(expr, schema, (type) => kindOf(type) ?? "int");
}

function kindNeeded(type: FieldType): EvalKind {
  const kind = kindOf(type);
  if (kind === undefined) throw new PlanError(`Unsupported type: ${type.tp}`);
  return kind;
}

function columnNode(expr: tipb.IExpr, schema: readonly FieldType[], kindFor: (type: FieldType) => EvalKind): ExprNode {
  const offset = Number(expr.val?.length === 8 ? readIntBe(expr.val, 0, true) : -1);
  const type = schema[offset];
  if (type === undefined) {
    throw new PlanError(`Invalid column offset (schema has ${schema.length} columns, access index ${offset})`);
  }
  // The columns of a scan do not name their charset; the reference does.
  const charset = expr.fieldType?.charset || type.charset;
  return new ColumnNode({ ...type, charset }, kindFor(type), offset);
}

/** Kinds of values that a constant of each ExprType can have. */
const CONSTANT_KINDS: Readonly<Record<number, readonly EvalKind[]>> = {
  [tipb.ExprType.Int64]: ["int"],
  [tipb.ExprType.Uint64]: ["int"],
  [tipb.ExprType.Float32]: ["real"],
  [tipb.ExprType.Float64]: ["real"],
  [tipb.ExprType.String]: ["string"],
  [tipb.ExprType.Bytes]: ["string"],
  [tipb.ExprType.MysqlBit]: ["int", "string"],
  [tipb.ExprType.MysqlDecimal]: ["decimal"],
  [tipb.ExprType.MysqlDuration]: ["duration"],
  [tipb.ExprType.MysqlEnum]: ["enum", "string"],
  [tipb.ExprType.MysqlTime]: ["time"],
  [tipb.ExprType.MysqlJson]: ["json"],
  [tipb.ExprType.TiDBVectorFloat32]: ["vector"],
};

function constantOf(expr: tipb.IExpr, type: FieldType, ctx: EvalContext): Value {
  const tp = expr.tp ?? 0;
  if (tp === tipb.ExprType.Null) return null;
  const kind = kindOf(type);
  const bytes = expr.val ?? EMPTY_BYTES;
  if (kind === undefined || !CONSTANT_KINDS[tp]?.includes(kind)) {
    const name = tipb.ExprType[tp] ?? tp;
    throw new PlanError(`Unexpected ExprType ${name} and EvalType ${kind ?? type.tp}`);
  }
  switch (tp) {
    case tipb.ExprType.Int64:
    case tipb.ExprType.Uint64:
      return asBits(readIntBe(bytes, 0, tp === tipb.ExprType.Int64), isUnsigned(type));
    case tipb.ExprType.Float32:
    case tipb.ExprType.Float64:
      return readReal(bytes, 0);
    case tipb.ExprType.MysqlBit:
      return kind === "string" ? bytes : bitsOf(bytes);
    case tipb.ExprType.MysqlDecimal:
      return readDecimal(bytes, 0).value;
    case tipb.ExprType.MysqlDuration:
      return Number(readIntBe(bytes, 0, true));
    case tipb.ExprType.MysqlEnum: {
      const index = readIntBe(bytes, 0, false);
      return kind === "string" ? enumName(index, type) : index;
    }
    case tipb.ExprType.MysqlTime:
      return storedTime(readIntBe(bytes, 0, false), type, ctx.zone);
    default:
      return bytes;
  }
}

/** Returns the number of up to eight big-endian bytes. */
function bitsOf(bytes: Uint8Array): Int {
  const padded = new Uint8Array(8);
  padded.set(bytes.subarray(-8), 8 - Math.min(8, bytes.length));
  return readIntBe(padded, 0, false);
}

function functionNode(expr: tipb.IExpr, schema: readonly FieldType[], ctx: EvalContext, depth: number): ExprNode {
  const nodes: ExprNode[] = [];
  for (const child of expr.children ?? []) nodes.push(buildExpr(child, schema, ctx, depth + 1));
  return callNode(expr, nodes, ctx);
}

/** Returns the cast of a node to a kind, by its name in signatures. */
export function castNode(node: ExprNode, to: "Int" | "Real", fieldType: tipb.IFieldType, ctx: EvalContext): ExprNode {
  const sig = castOf(node, to);
  if (sig === undefined) throw new PlanError(`Unsupported cast from ${node.kind} to ${to}`);
  return callNode({ sig, fieldType }, [node], ctx);
}

/** Returns the signature of a cast. An enum is its number to numbers, and its name to all else. */
function castOf({ kind }: ExprNode, to: string): number | undefined {
  const ofEnum = ["Int", "Real", "Decimal"].includes(to) ? "Int" : "String";
  const name = `Cast${kind === "enum" ? ofEnum : kindNameOf(kind)}As${to}`;
  return (tipb.ScalarFuncSig as unknown as Record<string, number | undefined>)[name];
}

/** As in TiKV, the argument chooses the cast: for enums and bit strings TiDB names one of several. */
function sigOf(given: number, [first]: readonly ExprNode[]): number {
  const to = /^Cast\w+As(\w+)$/.exec(tipb.ScalarFuncSig[given] ?? "")?.[1];
  if (to === undefined || first === undefined || first.constant === null) return given;
  return castOf(first, to) ?? given;
}

function callNode(expr: tipb.IExpr, nodes: readonly ExprNode[], ctx: EvalContext): ExprNode {
  const sig = sigOf(expr.sig ?? 0, nodes);
  const signature = signatureOf(sig);
  if (signature === undefined) {
    const name = tipb.ScalarFuncSig[sig] ?? String(sig);
    throw new PlanError(`ScalarFunction ${name} is not supported in batch mode`);
  }
  const children = argumentsOf(signature, nodes);
  const { result, takesList, takesNull } = signature;
  const type = fieldTypeOf(expr.fieldType);
  const call = {
    ctx,
    type,
    types: children.map((child) => child.type),
    constants: children.map((child) => child.constant),
    metadata: expr.val ?? EMPTY_BYTES,
  };
  const scalar = signature.make(call);
  if (takesList) return new ListNode(type, result, children, scalar as ListScalar, takesNull);
  return new FunctionNode(type, result, children, scalar as Scalar, takesNull, vectorOf(sig, call));
}

function argumentsOf(signature: Signature, nodes: readonly ExprNode[]): ExprNode[] {
  const { args, name, optional } = signature;
  if (nodes.length < args.length - optional) {
    throw new PlanError(`Unexpected arguments: sig ${name} with ${nodes.length} arguments`);
  }
  return nodes.map((node, place) => {
    const wanted = argumentKind(signature, place, nodes.length);
    const fitting = wanted === undefined ? undefined : fitted(node, wanted);
    if (fitting !== undefined) return fitting;
    throw new PlanError(`Unexpected argument ${place + 1} of ${name}: ${node.kind}, not ${wanted ?? "any"}`);
  });
}

/** Returns the node as an argument of a kind; undefined: it cannot be one. */
function fitted(node: ExprNode, wanted: EvalKind | "any"): ExprNode | undefined {
  const { kind, type, constant } = node;
  // NULL has any type; its own looks like text.
  if (kind === wanted || wanted === "any" || type.tp === TYPE.null) return node;
  if (constant === null) return new ConstantNode(type, wanted, null);
  if (kind === "enum" && wanted === "string") {
    return converted(node, "string", (value) => enumName(value as Int, type));
  }
  if (kind === "enum" && wanted === "int") return converted(node, "int", (value) => value);
  if (kind === "enum" && wanted === "real") {
    return converted(node, "real", (value) => Number(value as Int));
  }
  // A bit string is a number in storage, and its bytes to functions on text.
  if (kind === "int" && wanted === "string" && type.tp === TYPE.bit) {
    return converted(node, "string", (value) => bitBytes(value as Int, type));
  }
  return undefined;
}
