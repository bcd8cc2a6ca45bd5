/** Asks the HTTP API of the leading PD, for tools. */
import { ToolError } from "../../base/index.js";
import { askPdAt, type PdClient } from "../../pd_client/index.js";
import { mustPd } from "./pd_retry.js";

export type Method = "GET" | "POST" | "PUT" | "PATCH" | "DELETE";

/** PD has answered with an error, whose HTTP status is `status`. */
export class PdRefusal extends ToolError {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

/** Returns the URL of the PD that leads now. Throws ToolError. */
export async function leaderUrl(pd: PdClient): Promise<string> {
  const members = mustPd(await pd.getMembers());
  const url = (members.find(({ isLeader }) => isLeader) ?? members[0])?.clientUrls[0];
  if (url === undefined) throw new ToolError("PD reports no client URL");
  return url;
}

/**
 * Asks the leader of PD; `path` is what follows /pd/api/v1/, or a whole path. Throws ToolError with PD's
 * message.
 */
export async function askPd(pd: PdClient, method: Method, path: string, body?: object): Promise<unknown> {
  const url = await leaderUrl(pd);
  const address = url.replace(/^https?:\/\/|\/$/g, "");
  const answer = await askPdAt(address, pd.tls, path, { method, body });
  if (answer.ok) return answer.value;
  const { reason, status } = answer.error;
  if (status === undefined) throw new ToolError(`PD at ${url}: ${reason}`);
  throw new PdRefusal(status, `PD: ${reason}`);
}

/** Returns whether PD is Rutile's, by a route that TiKV's PD lacks. Throws ToolError if PD does not answer. */
export async function isOwnPd(pd: PdClient): Promise<boolean> {
  try {
    return (await unlessMissing(askPd(pd, "GET", "gc/state"))) !== undefined;
  } catch (error) {
    // Only a PD that has the route gets as far as this check.
    if (error instanceof PdRefusal && error.message.includes("ErrNotBootstrapped")) return true;
    throw error;
  }
}

/** Returns the text for a request that TiKV's PD cannot serve. */
export function needsOwnPd(what: string, instead: string): string {
  return `${what} needs Rutile's PD, and this cluster runs TiKV's; ${instead}`;
}

/**
 * Throws ToolError under TiKV's PD. That PD ignores parameters that it does not know, so ask before a request
 * whose safety depends on one, such as a dry run.
 */
export async function checkOwnPd(pd: PdClient, what: string, instead: string): Promise<void> {
  if (!(await isOwnPd(pd))) throw new ToolError(needsOwnPd(what, instead));
}

/** Returns PD's answer; undefined if PD has no such thing. Other failures are thrown. */
export async function unlessMissing(asked: Promise<unknown>): Promise<unknown> {
  try {
    return await asked;
  } catch (error) {
    if (error instanceof PdRefusal && error.status === 404) return undefined;
    throw error;
  }
}
