/** Damages valid plans as broken clients and disks would: other numbers, cut bytes, lost and doubled parts. */
import type { Prng } from "../../../src/base/index.js";
import { tipb } from "../../../src/format/pb/tipb/index.js";

/** Returns the expression with one random place damaged. */
export function damaged(prng: Prng, expr: tipb.IExpr): tipb.IExpr {
  const children = expr.children ?? [];
  if (children.length > 0 && prng.ratio(2, 3)) {
    const at = prng.below(children.length);
    return { ...expr, children: children.with(at, damaged(prng, children[at] as tipb.IExpr)) };
  }
  const val = expr.val ?? new Uint8Array(0);
  const type = expr.fieldType ?? {};
  const first = children[0];
  return prng.pick<() => tipb.IExpr>([
    () => ({
      ...expr,
      tp: prng.pick([0, 1, 2, 4, 5, 102, 103, 104, 107, 108, 121, 201, 10000, 999]),
    }),
    () => ({ ...expr, sig: prng.pick([0, 3101, 4310, 7024, 60, 99_999]) }),
    () => ({ ...expr, val: val.subarray(0, prng.below(val.length + 1)) }),
    () => ({ ...expr, val: Uint8Array.from({ length: prng.below(64) }, () => prng.below(256)) }),
    () => ({ ...expr, fieldType: { ...type, tp: prng.below(256) } }),
    () => ({ ...expr, fieldType: { ...type, flen: prng.pick([-7, 0, 1, 300, 2 ** 31 - 1]) } }),
    () => ({ ...expr, fieldType: { ...type, decimal: prng.pick([-7, 0, 31, 300, 2 ** 31 - 1]) } }),
    () => ({
      ...expr,
      fieldType: { ...type, collate: prng.pick([-999, -255, 0, 63, 2 ** 31 - 1]) },
    }),
    () => ({ ...expr, fieldType: null }),
    () => ({ ...expr, children: children.slice(1) }),
    () => ({
      ...expr,
      children: first === undefined ? [{ tp: tipb.ExprType.Null }] : [...children, first],
    }),
  ])();
}
