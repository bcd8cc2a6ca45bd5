/** The face for sister folders, wider than what is published. */
export { toBytes } from "./arguments.js";
export { invalidArgument } from "./errors.js";
export { keyModeOf } from "./key_mode.js";
export { connectTtlScanner, type PairWithTtl } from "./raw/ttl_scanner.js";
export {
  checkedOptions,
  connectInside,
  connectLikeRaw,
  connectTransactional,
} from "./setup/open.js";
export { tlsOptionOf } from "./tls.js";
export { connectTxnAdmin, type TxnAdmin, txnAdminOver } from "./txn/admin.js";
export type { GcLocksResult } from "./txn/lock/gc_locks.js";
export type { LockView } from "./txn/lock/view.js";
