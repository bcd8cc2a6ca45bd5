/** PD's HTTP API, for what gRPC does not offer. */
import { err, errorMessage, ok, type Result, rethrowAssertion } from "../base/index.js";
import { askHttp, type ClientTls, type HttpRequest } from "../rpc/tls/index.js";

export interface HttpFailure {
  readonly reason: string;
  /** Undefined if PD has not answered. */
  readonly status?: number;
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Returns the JSON of the PD at host:port. `path` is what follows /pd/api/v1/, or a whole path. */
export async function askPdAt(
  address: string,
  tls: ClientTls | undefined,
  path: string,
  request: HttpRequest = {},
): Promise<Result<unknown, HttpFailure>> {
  const whole = path.startsWith("/") ? path : `/pd/api/v1/${path}`;
  try {
    const { ok: isOk, status, text } = await askHttp(address, whole, request, tls);
    const value = parsed(text);
    if (isOk) return value === undefined ? err({ reason: "its answer is no JSON" }) : ok(value);
    // PD mostly sends the text of an error as a JSON string.
    return err({ reason: typeof value === "string" ? value : text.trim(), status });
  } catch (error) {
    rethrowAssertion(error);
    return err({ reason: errorMessage(error) });
  }
}
