/** Arranges waits for locks so that each transaction is shown below the one that it waits for. PURE. */

export interface Wait {
  readonly key: string;
  readonly txn: string;
  /** The transaction that has the lock. */
  readonly holder: string;
  readonly waitMs: number;
}

export interface WaitTree {
  readonly txn: string;
  /** What it waits for; absent at the top, where nobody waits. */
  readonly wait: Wait | undefined;
  /** Those that wait for it, the longest first. */
  readonly waiting: readonly WaitTree[];
}

/** Returns a tree for each transaction that others wait for and that waits for none. */
export function waitTrees(waits: readonly Wait[]): WaitTree[] {
  const sorted = waits.toSorted((a, b) => b.waitMs - a.waitMs);
  const seen = new Set<string>();
  const treeOf = (txn: string, wait?: Wait): WaitTree => {
    seen.add(txn);
    const own = sorted.filter((each) => each.holder === txn && !seen.has(each.txn));
    return { txn, wait, waiting: own.map((each) => treeOf(each.txn, each)) };
  };
  const blocked = new Set(waits.map(({ txn }) => txn));
  const holders = new Set(sorted.map(({ holder }) => holder));
  const trees = [...holders].filter((txn) => !blocked.has(txn)).map((txn) => treeOf(txn));
  // What is left waits in a cycle: a deadlock that is about to be resolved.
  for (const txn of holders) if (!seen.has(txn)) trees.push(treeOf(txn));
  return trees;
}
