/** PD's HTTP API, for what gRPC does not offer. */
import { err, errorMessage, ok, type Result, rethrowAssertion } from "../base/index.js";
import { askHttp, type ClientTls, type HttpRequest } from "../rpc/tls/index.js";

export interface HttpFailure {
  readonly reason: string;
  /** Undefined if PD has not answered. */
  readonly status?: number;
}

export interface PdRequest extends HttpRequest {
  /** Whether integers of 16 digits or more come as strings, because a number would round them. */
  readonly isExact?: boolean;
}

/** Strings are matched only so that the digits in them are skipped. */
const STRING_OR_NUMBER = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g;

function withLongIntegersQuoted(text: string): string {
  return text.replace(STRING_OR_NUMBER, (token) => (/^\d{16,}$/.test(token) ? `"${token}"` : token));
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
  { isExact = false, ...request }: PdRequest = {},
): Promise<Result<unknown, HttpFailure>> {
  const whole = path.startsWith("/") ? path : `/pd/api/v1/${path}`;
  try {
    const { ok: isOk, status, text } = await askHttp(address, whole, request, tls);
    // TiKV's PD answers so when it is asked for the settings of a scheduler that has none.
    if (isOk && text === "not implements") return err({ reason: "the scheduler has no settings", status: 404 });
    const value = parsed(isExact ? withLongIntegersQuoted(text) : text);
    if (isOk) return value === undefined ? err({ reason: "its response is not valid JSON" }) : ok(value);
    // PD mostly sends the text of an error as a JSON string.
    return err({ reason: typeof value === "string" ? value : text.trim(), status });
  } catch (error) {
    rethrowAssertion(error);
    return err({ reason: errorMessage(error) });
  }
}
