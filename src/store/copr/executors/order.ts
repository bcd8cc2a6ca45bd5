/** Orders and groups of rows by expressions. */
import type { Value } from "../datum/value.js";
import { comparisonOf, identityOf } from "../expr/functions/kinds.js";
import type { ExprNode, Input } from "../expr/node.js";

/** An expression to order by. */
export interface OrderItem {
  readonly expr: ExprNode;
  readonly desc: boolean;
}

/** The values of the items for one row. */
export type OrderKey = readonly Value[];

/** Returns the values of each row. */
export function keysOf(items: readonly OrderItem[], input: Input): OrderKey[] {
  const columns = items.map(({ expr }) => expr.evaluate(input));
  return input.rows.map((_, i) => columns.map((column) => column[i] as Value));
}

/** Returns the comparison of keys; NULL is the smallest value. */
export function keyComparison(items: readonly OrderItem[]): (a: OrderKey, b: OrderKey) => number {
  const orders = items.map(({ expr, desc }) => ({
    compare: comparisonOf(expr.kind, expr.type) as (a: Value, b: Value) => number,
    sign: desc ? -1 : 1,
  }));
  return (a, b) => {
    for (let i = 0; i < orders.length; i++) {
      const [left, right] = [a[i] as Value, b[i] as Value];
      const { compare, sign } = orders[i] as (typeof orders)[number];
      const order =
        left === null || right === null ? Number(left !== null) - Number(right !== null) : compare(left, right);
      if (order !== 0) return sign * order;
    }
    return 0;
  };
}

/** A key that is the same for all rows of a group. */
export type GroupKey = string | number | bigint | null;

/** Returns the key of each row's group. One integer or text is its own key; others become text. */
export function groupKeys(exprs: readonly ExprNode[], values: readonly (readonly Value[])[]): GroupKey[] {
  const identities = exprs.map(({ kind, type }) => {
    const identity = identityOf(kind, type) as ((value: Value) => string | number | bigint) | undefined;
    return identity ?? ((value: Value) => Buffer.from(value as Uint8Array).toString("latin1"));
  });
  const [first] = identities;
  if (identities.length === 1 && first !== undefined) {
    return (values[0] ?? []).map((value) => (value === null ? null : first(value)));
  }
  const count = values[0]?.length ?? 0;
  return Array.from({ length: count }, (_, row) => {
    let key = "";
    for (let i = 0; i < identities.length; i++) {
      const value = values[i]?.[row] ?? null;
      const part = value === null ? "" : String(identities[i]?.(value));
      // With its length before it, no part can look like the next one.
      key += value === null ? "-" : `${part.length}:${part}`;
    }
    return key;
  });
}
