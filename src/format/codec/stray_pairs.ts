/** When raw pairs beside transactional keys are an accident, such as a `put` without `--txn`. */

/** So many raw pairs are somebody's data. Nobody needs to count either kind further. */
export const STRAY_PAIRS_LIMIT = 100;

/**
 * Returns whether there are transactional keys, and at most stray raw ones: those are few, and fewer
 * than the others. In a directory, where open() is at home, they may also be as many.
 */
export function isMainlyTransactional(txn: number, raw: number, isDirectory: boolean): boolean {
  return txn > 0 && raw < STRAY_PAIRS_LIMIT && (isDirectory ? raw <= txn : raw < txn);
}
