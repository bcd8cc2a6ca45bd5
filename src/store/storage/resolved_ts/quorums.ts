/** Questions to the stores of followers, which end with a majority: a silent store holds nothing up. */

import { hasMajority, PEER_ROLE } from "../../../format/region/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";

/** Returns the stores of a leader's voters, without its own. */
export function otherVoters({ region, self }: ReadDelegate): number[] {
  const others = region.peers.filter(({ id, role }) => role === PEER_ROLE.voter && id !== self.id);
  return others.map(({ storeId }) => storeId);
}

/** Returns whether a leader and the other stores that agree are a majority of its region. */
export function isBacked(
  { region, self }: Pick<ReadDelegate, "region" | "self">,
  agrees: (storeId: number) => boolean,
): boolean {
  return hasMajority(region, { has: (storeId) => storeId === self.storeId || agrees(storeId) });
}

/** Resolves when all questions have ended, or as soon as their answers are enough. */
export function untilEnough(questions: readonly Promise<void>[], isEnough: () => boolean): Promise<void> {
  return new Promise((resolve, reject) => {
    const check = (): void => {
      if (isEnough()) resolve();
    };
    Promise.all(questions.map((question) => question.then(check))).then(() => resolve(), reject);
    check();
  });
}
