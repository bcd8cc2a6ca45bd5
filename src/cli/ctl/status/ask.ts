/** Gets the verdict from the leading PD, and says no itself if there is none. */

import { ToolError, withPortHint } from "../../../base/index.js";
import { sleep, startDeadline } from "../../../base/timers/index.js";
import type { Finding, Verdict } from "../../../pd/index.js";
import { plain } from "../../../tools/import_export/index.js";
import type { CtlContext } from "../context.js";

const PATH = "/pd/api/v1/tolerance";
const RETRY_MS = 200;
/** What a PD answers while it knows no leader. */
const NO_LEADER = 503;
const RECOVER =
  "If most hosts are lost for good, run `rutile ctl host recover` on one that is left.";

export const NO_LEADER_ADVICE =
  "Start the hosts that are down, and those of etcd. If they run, name them all in `--pd`, and mend the " +
  `network between them. ${RECOVER}`;

/** Why a PD has given no verdict. */
interface Miss {
  readonly reason: string;
  /** Undefined if it has not answered. */
  readonly status?: number;
}

function withoutLeader(misses: ReadonlyMap<string, Miss>): Verdict {
  const all = [...misses.values()];
  const [at = "", refusal] =
    [...misses].find(([, { status }]) => status !== undefined && status !== NO_LEADER) ?? [];
  if (refusal?.status === 404) {
    const text = `what answers at ${at} is no PD, or one that cannot tell; check the address, or upgrade it`;
    throw new ToolError(withPortHint(at, text));
  }
  if (refusal?.reason.includes("expects TLS"))
    throw new ToolError("PD expects TLS: give --certs DIR");
  if (refusal !== undefined) throw new ToolError(`PD: ${refusal.reason}`);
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
        advice: `Start it, or name all hosts in \`--pd\`; with TLS give \`--certs DIR\`. ${RECOVER}`,
      };
  return { may_fail: false, findings: [finding], hosts: [] };
}

/** Asks all PDs at once, since any may be frozen; each passes the question on. Waits for an election. */
export async function askVerdict(context: CtlContext): Promise<Verdict> {
  const { askHttp } = await import("../../../rpc/tls/index.js");
  const addresses = (await context.endpoints()).map((each) => each.replace(/^https:\/\//, ""));
  const tls = await context.tls();
  const over = new AbortController();
  const { signal } = over;
  const deadline = startDeadline(() => over.abort(), context.options.timeout * 1000);
  const misses = new Map<string, Miss>(
    addresses.map((at) => [at, { reason: "no answer in time" }]),
  );
  const askOne = async (address: string): Promise<Verdict> => {
    for (;;) {
      const answer = await askHttp(address, PATH, { signal }, tls).catch((error: Error) => {
        if (!signal.aborted) misses.set(address, { reason: error.message });
        throw error;
      });
      if (answer.ok) return JSON.parse(answer.text);
      const reason = plain(answer.text).replace(/^\[PD:[\w:]+\]/, "");
      misses.set(address, { reason, status: answer.status });
      if (answer.status !== NO_LEADER) throw new ToolError(reason);
      await sleep(RETRY_MS);
    }
  };
  const verdict = await Promise.any(addresses.map(askOne)).catch(() => undefined);
  deadline.stop();
  over.abort();
  return verdict ?? withoutLeader(misses);
}
