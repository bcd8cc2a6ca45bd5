/** The options from which the tests of the lock manager start. */
import type { LockManagerOptions } from "../../../../../src/store/txn/lock_manager/waiter_manager.js";

export const LOCK_MANAGER_DEFAULTS: LockManagerOptions = {
  waitForLockTimeoutMs: 1000,
  wakeUpDelayMs: 20,
  waitersMax: 65_536,
};
