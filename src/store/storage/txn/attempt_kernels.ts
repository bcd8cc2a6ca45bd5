/** Lets the kernels run the prewrites or commits of a group once, without the disk (engine/cold). Hot path. */

import type { Kernels } from "../../../base/kernel/index.js";
import { Miss } from "../../../engine/index.js";
import { KernelWriter, type ProcessContext, type RequestOf, type TxnCommandKind } from "../../txn/index.js";
import type { Decided, Member } from "./task.js";

/** The members of a group, sorted by what has become of them. */
export interface Round<K extends TxnCommandKind> {
  readonly changing: Decided<K>[];
  /** Those that wait for the disk, and what fetches the records of all of them. */
  readonly cold: Member<K>[];
  miss: Miss | undefined;
  onThrown(member: Member<K>, error: unknown): void;
}

/** Returns the members that are left to the rules; the others are added to `round`. */
export function attemptKernels<K extends TxnCommandKind>(
  kernels: Kernels,
  members: readonly Member<K>[],
  contextOf: (member: Member<K>) => ProcessContext,
  round: Round<K>,
): readonly Member<K>[] {
  const writer = new KernelWriter(kernels);
  try {
    return members.filter((member) => {
      const { release, state, task } = member;
      try {
        // Only these two kinds of requests have a block, and each gets an outcome of its kind.
        const request = task.request as RequestOf<"prewrite" | "commit">;
        const outcome =
          task.block &&
          (writer.run(request, task.block, contextOf(member)) as Decided<K>["outcome"] | Miss | undefined);
        if (outcome === undefined) task.block = undefined;
        else if (outcome instanceof Miss) {
          round.miss = outcome;
          round.cold.push(member);
        } else round.changing.push({ task, state, release, outcome, modifies: outcome.modifies });
      } catch (error) {
        round.onThrown(member, error);
      }
      return task.block === undefined;
    });
  } finally {
    writer.close();
  }
}
