/** Gets the verdict from the leading PD, and says no itself if there is none. */

import { ToolError, withPortHint } from "../../../base/index.js";
import { firstWithin, poll } from "../../../base/timers/index.js";
import type { Finding, Verdict } from "../../../pd/index.js";
import { askPdAt, type HttpFailure } from "../../../pd_client/index.js";
import { OTHER_SECRET_TEXT } from "../../../rpc/tls/index.js";
import type { CtlContext } from "../context.js";
import { TLS_ADVICE } from "../flags/advice.js";

const RETRY_MS = 200;
/** What a PD answers while it knows no leader. */
const NO_LEADER = 503;
const OTHER_PD = "check the address, or upgrade it. Under TiKV's PD, see `rutile ctl stores` and `member health`";
const RECOVER = "If most hosts are permanently lost, run `rutile ctl host recover` on a surviving host.";

export const NO_LEADER_ADVICE =
  "Start the hosts that are down, including etcd's hosts. If they are running, list them " +
  `all in \`--pd\`, and fix the network between them. ${RECOVER}`;

function withoutLeader(misses: ReadonlyMap<string, HttpFailure>): Verdict {
  const all = [...misses.values()];
  const [at = "", refusal] = [...misses].find(([, { status }]) => status !== undefined && status !== NO_LEADER) ?? [];
  if (refusal?.status === 404) {
    const text = `status needs a current version of Rutile's PD, but the server at ${at} is not one; ${OTHER_PD}`;
    throw new ToolError(withPortHint(at, text));
  }
  if (refusal?.reason.includes("expects TLS")) throw new ToolError(`PD expects TLS: ${TLS_ADVICE}`);
  if (refusal !== undefined) throw new ToolError(`PD: ${refusal.reason}`);
  // Such a PD runs, so "No PD answers" would be untrue, and its advice to recover the cluster harmful.
  const foreign = all.find(({ reason }) => reason.includes(OTHER_SECRET_TEXT));
  if (foreign !== undefined && all.every(({ status }) => status === undefined)) {
    throw new ToolError(`${foreign.reason}; give the cluster's current secret, or pass --certs`);
  }
  const reasons = [...misses]
    .map(([address, { reason, status }]) => {
      return `${address}: ${status === undefined ? withPortHint(address, reason) : reason}`;
    })
    .join("; ");
  const finding: Finding = all.some(({ status }) => status === NO_LEADER)
    ? {
        kind: "majority",
        text: `No PD leads (${reasons}).`,
        advice: NO_LEADER_ADVICE,
      }
    : {
        kind: "down",
        text: `No PD answers (${reasons}).`,
        advice: `Start PD, or list all hosts in \`--pd\`; with TLS, pass \`--secret-file\` or \`--certs\`. ${RECOVER}`,
      };
  return { may_fail: false, findings: [finding], hosts: [] };
}

/** Asks all PDs at once, since any may be frozen; each passes the question on. Waits for an election. */
export async function askVerdict(context: CtlContext): Promise<Verdict> {
  const addresses = (await context.endpoints()).map((each) => each.replace(/^https:\/\//, ""));
  const tls = await context.tls();
  const misses = new Map<string, HttpFailure>(addresses.map((at) => [at, { reason: "no answer in time" }]));
  const askOne = async (address: string, signal: AbortSignal): Promise<Verdict> => {
    const answer = await poll(
      { pauseMs: RETRY_MS },
      () => askPdAt(address, tls, "tolerance", { signal }),
      (it) => {
        if (it.ok || signal.aborted) return true;
        misses.set(address, { ...it.error, reason: it.error.reason.replace(/^\[PD:[\w:]+\]/, "") });
        return it.error.status !== NO_LEADER;
      },
    );
    if (answer.ok) return answer.value as Verdict;
    throw new ToolError(answer.error.reason);
  };
  const verdict = await firstWithin(context.options.timeout * 1000, addresses, askOne);
  return verdict ?? withoutLeader(misses);
}
