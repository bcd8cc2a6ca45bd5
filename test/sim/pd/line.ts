/** A caller's line to PD. Of several PDs it asks the one that it takes for the leader. */

import { err } from "../../../src/base/index.js";
import type { PdReply } from "../../../src/format/region/index.js";
import type { SimPd } from "../cluster/pd.js";
import type { SimHost } from "../machine/host.js";
import type { SimNetwork } from "../machine/network.js";
import { callOver } from "../machine/rpc.js";

const PD_TIMEOUT_US = 500_000;

export type PdWork<T> = (pd: SimPd) => Promise<PdReply<T>>;
type Answer<T> = PdReply<T> | { readonly leaderName: string | undefined };

export class PdLine {
  private at = 0;

  constructor(
    private readonly network: SimNetwork,
    private readonly members: readonly SimPd[],
    private readonly host: SimHost,
  ) {}

  /** Runs `work` on the leading PD. A call that fails may have been executed. */
  async call<T>(kind: string, text: string, work: PdWork<T>): Promise<PdReply<T>> {
    const first = await this.ask(kind, text, work);
    const isReferred = first !== undefined && "leaderName" in first && first.leaderName;
    const answer = isReferred ? await this.ask(kind, text, work) : first;
    if (answer !== undefined && "ok" in answer) return answer;
    return err({ kind: "unavailable", message: answer === undefined ? "no answer" : "not leader" });
  }

  private ask<T>(kind: string, text: string, work: PdWork<T>): Promise<Answer<T> | undefined> {
    const { at, host, members, network } = this;
    const pd = members[at] as SimPd;
    return new Promise((resolve) => {
      callOver<Answer<T>>(network, {
        ...{ from: host, to: pd.host, kind, text, timeoutUs: PD_TIMEOUT_US },
        work: (answer) => void serve(pd, work).then(answer),
        done: (answer) => {
          if (answer === undefined || "leaderName" in answer) {
            const named = members.findIndex((member) => member.host.name === answer?.leaderName);
            if (this.at === at) this.at = named >= 0 ? named : (at + 1) % members.length;
          }
          resolve(answer);
        },
      });
    });
  }
}

/** As in production, an answer leaves only while the term in which it began may still serve. */
async function serve<T>(pd: SimPd, work: PdWork<T>): Promise<Answer<T>> {
  const cluster = pd.running;
  try {
    const reply = cluster === undefined ? undefined : await work(pd);
    pd.term?.parts.ticks.review();
    if (reply !== undefined && pd.running === cluster) return reply;
  } catch (error) {
    // A save fails when its PD has lost the lease. Any other error is a bug.
    if (pd.running === cluster) throw error;
  }
  return { leaderName: pd.leaderName };
}
