/** Questions to the stores of followers, which end with a majority: a silent store holds nothing up. */
import type { ReadDelegate } from "../../raftstore/index.js";
import { PEER_ROLE } from "../../region/index.js";

/** Returns the stores of a leader's voters, without its own. */
export function otherVoters({ region, self }: ReadDelegate): number[] {
  const others = region.peers.filter(({ id, role }) => role === PEER_ROLE.voter && id !== self.id);
  return others.map(({ storeId }) => storeId);
}

/** Returns whether the leader and those of its other voters that agree are a majority. */
export function hasMajority(
  others: readonly number[],
  agrees: (storeId: number) => boolean,
): boolean {
  return 2 * (others.filter(agrees).length + 1) > others.length + 1;
}

/** Resolves when all questions have ended, or as soon as their answers are enough. */
export function untilEnough(
  questions: readonly Promise<void>[],
  isEnough: () => boolean,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const check = (): void => {
      if (isEnough()) resolve();
    };
    Promise.all(questions.map((question) => question.then(check))).then(() => resolve(), reject);
    check();
  });
}
