/**
 * Prewrite, commit in one phase and commit, where nothing stands in their way. The rules of src/store/txn are
 * the specification; a kernel writes what they would write, or declines. Layouts: txn_abi.ts.
 */
export { txnKeys, txnMatch } from "./txn_keys";
export { txnPack } from "./txn_pack";
export { txnCommit, txnPrewrite } from "./txn_rules";
