/** Why a request to S3 has failed, and whether that may pass. Source: S3's API reference. */
import { err, errorMessage, ok, type Result } from "../../base/index.js";
import type { S3Attempt } from "./s3_http.js";

export interface Problem {
  readonly text: string;
  /** "doubtful": a wrong endpoint looks the same, so it counts as passing only if S3 has answered before. */
  readonly kind: "passing" | "doubtful" | "final";
  readonly advice?: string | undefined;
  /** "rights": the service knows the caller, if the request was signed. "keys": they may be wrong or too old. */
  readonly blames?: "rights" | "keys" | undefined;
  /** The wait that the service asks for. */
  readonly retryAfterMs?: number;
}

/** Errors that pass although their status blames the request. */
const PASSING_CODES = new Set([
  ...["RequestTimeout", "IncompleteBody", "BadDigest", "SlowDown", "Throttling"],
  ...["OperationAborted", "ConditionalRequestConflict"],
]);
/** Errors of a completion that stay although they come after a status of 200. */
const FINAL_CODES = new Set([
  ...["AccessDenied", "EntityTooSmall", "EntityTooLarge"],
  ...["InvalidPart", "InvalidPartOrder", "NoSuchUpload"],
]);
const WRONG_REGION_CODES = new Set(["AuthorizationHeaderMalformed", "IllegalLocationConstraintException"]);
/** HTTP's statuses for what a service lacks: a method, a version, or space. */
const FINAL_STATUSES = new Set([501, 505, 507]);
/** BR asks again after a failure with one of these texts, and ends a backup at any that it does not know. */
const CONNECTION_PROBLEMS: Readonly<Record<string, Problem>> = {
  ECONNREFUSED: { kind: "doubtful", text: "connection refused" },
  TimeoutError: { kind: "doubtful", text: "timeout after trying to connect" },
  ETIMEDOUT: { kind: "doubtful", text: "timeout after waiting for the network" },
  EHOSTUNREACH: { kind: "doubtful", text: "error trying to connect: no route to the host" },
  ENETUNREACH: { kind: "doubtful", text: "error trying to connect: the network is unreachable" },
  EAI_AGAIN: { kind: "doubtful", text: "error trying to connect: temporary failure in name resolution" },
  ECONNRESET: { kind: "passing", text: "connection reset by peer" },
  EPIPE: { kind: "passing", text: "the server closed the connection" },
  ERR_INVALID_CHAR: {
    kind: "final",
    text: "a key or a parameter has a character that HTTP forbids, such as a line break",
  },
};

export function passing(text: string): Result<never, Problem> {
  return err({ kind: "passing", text });
}

export function etagOf({ ETag }: { readonly ETag?: string | undefined }): Result<string, Problem> {
  return ETag ? ok(ETag) : notOfS3("the response has no ETag");
}

export function notOfS3(text: string): Result<never, Problem> {
  return err({ kind: "doubtful", text, advice: "check the endpoint" });
}

function kindOf(status: number, code: string): Problem["kind"] {
  if (PASSING_CODES.has(code) || status === 408 || status === 429) return "passing";
  if (FINAL_CODES.has(code) || FINAL_STATUSES.has(status)) return "final";
  if (status >= 500 || status === 200) return "passing";
  // The code may be a passing one, but an answer to HEAD has no body, and any other may be cut off.
  return code === "" && (status === 400 || status === 409) ? "doubtful" : "final";
}

/** Returns the bucket's region, if the service has named it. */
function regionIn(headers: Readonly<Record<string, string>>, error: unknown): string | undefined {
  const region = headers["x-amz-bucket-region"] ?? (error as { readonly Region?: unknown }).Region;
  return typeof region === "string" && /^[\w-]{1,64}$/.test(region) ? region : undefined;
}

function adviceOf(status: number, code: string, region: string | undefined): string | undefined {
  if (code === "RequestTimeTooSkewed") return "set the clock of this machine";
  if (code === "ExpiredToken") return "get a new session token";
  if (status === 401 || status === 403) return "check the credentials and their permissions";
  if (status === 412) return "the object was replaced while it was read";
  if (!((status >= 300 && status < 400) || WRONG_REGION_CODES.has(code))) return undefined;
  if (region === undefined) return "check the region and the endpoint";
  return `the bucket is in the region ${region}, so put region=${region} into the URL, and check any endpoint`;
}

function blameOf(status: number, code: string): Problem["blames"] {
  if (code === "AccessDenied") return "rights";
  if (code === "RequestTimeTooSkewed") return undefined;
  // An expired token gets 400, as an unsigned request does from some services.
  return [400, 401, 403].includes(status) && !PASSING_CODES.has(code) ? "keys" : undefined;
}

/** Returns S3's code in an error of the SDK; empty if the response had none. */
export function codeOf(error: unknown): string {
  const { Code } = error as { readonly Code?: unknown };
  return typeof Code === "string" ? Code : "";
}

/** Takes what the SDK has thrown, and the response if there was one. */
export function problemOf(error: unknown, response: S3Attempt["response"]): Problem {
  if (response === undefined) {
    const { name, code = name, syscall } = error as NodeJS.ErrnoException;
    // Node also reports a reset, without a system call, if the server closes the connection in good order.
    const known = CONNECTION_PROBLEMS[code === "ECONNRESET" && syscall === undefined ? "EPIPE" : code];
    return known ?? { kind: "doubtful", text: errorMessage(error).trim() };
  }
  const { headers, status } = response;
  const code = codeOf(error);
  if (status < 300 && code === "") {
    return { kind: "doubtful", text: "the response is incomplete or malformed", advice: "check the endpoint" };
  }
  const message = errorMessage(error).replace(/^UnknownError$/, "");
  return {
    text: `HTTP ${status} ${code && [code, message].filter((text) => text !== "").join(": ")}`.trim(),
    kind: kindOf(status, code),
    advice: adviceOf(status, code, regionIn(headers, error)),
    blames: blameOf(status, code),
    retryAfterMs: 1000 * Number(headers["retry-after"]) || 0,
  };
}
