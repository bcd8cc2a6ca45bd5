/** PD's HTTP API, for what gRPC does not offer. */
import { errorMessage, ToolError } from "../../base/index.js";
import type { PdClient } from "../../pd_client/index.js";
import type { HttpAnswer } from "../../rpc/tls/index.js";
import { mustPd } from "./patience.js";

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
export async function askPd(
  pd: PdClient,
  method: Method,
  path: string,
  body?: object,
): Promise<unknown> {
  const url = await leaderUrl(pd);
  let answer: HttpAnswer;
  try {
    const { askHttp } = await import("../../rpc/tls/index.js");
    const address = url.replace(/^https?:\/\/|\/$/g, "");
    const whole = path.startsWith("/") ? path : `/pd/api/v1/${path}`;
    answer = await askHttp(address, whole, { method, body }, pd.tls);
  } catch (error) {
    throw new ToolError(`PD at ${url}: ${errorMessage(error)}`);
  }
  if (!answer.ok) throw new PdRefusal(answer.status, `PD: ${plain(answer.text)}`);
  return JSON.parse(answer.text);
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

/** Returns the text of an error, which PD mostly sends as a JSON string. */
export function plain(text: string): string {
  try {
    const parsed: unknown = JSON.parse(text);
    return typeof parsed === "string" ? parsed : text.trim();
  } catch {
    return text.trim();
  }
}
