/**
 * The twins of the txn kernels are the rules of src/store/txn, which the product keeps for unusual requests. So
 * these functions decline every request, and the rules decide it.
 */
import { TXN_DECLINED } from "../../../src/base/kernel/index.js";

function withoutBlock(): never {
  throw new Error("no request was packed");
}

export const TXN_BY_RULES = {
  txnPack: (): number => TXN_DECLINED,
  txnKeys: withoutBlock,
  txnMatch: withoutBlock,
  txnPrewrite: withoutBlock,
  txnCommit: withoutBlock,
};
