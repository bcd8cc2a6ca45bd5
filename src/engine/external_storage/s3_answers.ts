/** What an answer of S3 says: its XML, and whether a failure may pass. Source: S3's API reference. */
import { parseXml, XmlElement } from "@rgrove/parse-xml";
import { err, errorMessage, ok, type Result, rethrowAssertion, utf8Decode } from "../../base/index.js";

export interface S3Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Uint8Array;
}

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
/** HTTP's statuses for what a service lacks: a method, a version, or space. */
const FINAL_STATUSES = new Set([501, 505, 507]);
/** BR asks again after a failure with one of these texts, and ends a backup at any that it does not know. */
const CONNECTION_PROBLEMS: Readonly<Record<string, Problem>> = {
  ECONNREFUSED: { kind: "doubtful", text: "connection refused" },
  UND_ERR_CONNECT_TIMEOUT: { kind: "doubtful", text: "timeout after trying to connect" },
  ETIMEDOUT: { kind: "doubtful", text: "timeout after waiting for the network" },
  EHOSTUNREACH: { kind: "doubtful", text: "error trying to connect: no route to the host" },
  ENETUNREACH: { kind: "doubtful", text: "error trying to connect: the network is unreachable" },
  EAI_AGAIN: { kind: "doubtful", text: "error trying to connect: temporary failure in name resolution" },
  ECONNRESET: { kind: "passing", text: "connection reset by peer" },
  EPIPE: { kind: "passing", text: "the server closed the connection" },
  UND_ERR_SOCKET: { kind: "passing", text: "the server closed the connection" },
};
/** While S3 joins parts it sends blanks, also before a declaration, where XML allows none. */
const PREAMBLE = /^(?:\s*<\?xml[^>]*>)*/;

export function passing(text: string): Result<never, Problem> {
  return err({ kind: "passing", text });
}

/** Returns the root element if the body is one whole document with one of these roots. */
function rootOf({ body }: S3Answer, ...names: string[]): XmlElement | undefined {
  try {
    const { root } = parseXml(utf8Decode(body).replace(PREAMBLE, ""));
    return root !== null && names.includes(root.name) ? root : undefined;
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

export function childrenOf(parent: XmlElement | undefined, name: string): XmlElement[] {
  const elements = parent?.children.filter((child) => child instanceof XmlElement) ?? [];
  return elements.filter((child) => child.name === name);
}

/** Returns the text of a child; empty if there is none. */
export function textOf(parent: XmlElement | undefined, name: string): string {
  return childrenOf(parent, name)[0]?.text ?? "";
}

export function errorCodeOf(answer: S3Answer): string {
  return textOf(rootOf(answer, "Error"), "Code");
}

/** A status of 200 says nothing by itself: an error may follow it, or the answer may be cut off. */
export function documentOf(answer: S3Answer, ...names: string[]): Result<XmlElement, Problem> {
  const root = rootOf(answer, ...names);
  if (root !== undefined) return ok(root);
  if (errorCodeOf(answer) !== "") return err(problemOf(answer));
  return notOfS3(`the response is not a complete ${names[0]}`);
}

export function etagOf({ headers }: S3Answer): Result<string, Problem> {
  const etag = headers.get("etag");
  return etag ? ok(etag) : notOfS3("the response has no ETag");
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

function adviceOf(status: number, code: string): string | undefined {
  if (code === "RequestTimeTooSkewed") return "set the clock of this machine";
  if (code === "ExpiredToken") return "get a new session token";
  if (status === 401 || status === 403) return "check the credentials and their permissions";
  if (status === 412) return "the object was replaced while it was read";
  const isElsewhere = (status >= 300 && status < 400) || code === "AuthorizationHeaderMalformed";
  return isElsewhere ? "check the region and the endpoint" : undefined;
}

function blameOf(status: number, code: string): Problem["blames"] {
  if (code === "AccessDenied") return "rights";
  // An expired token gets 400, as an unsigned request does from some services.
  return [400, 401, 403].includes(status) && !PASSING_CODES.has(code) ? "keys" : undefined;
}

/** Takes an answer that is an error. */
export function problemOf(answer: S3Answer): Problem {
  const { headers, status } = answer;
  const error = rootOf(answer, "Error");
  const code = textOf(error, "Code");
  const said = [code, textOf(error, "Message")].filter((text) => text !== "").join(": ");
  return {
    text: `HTTP ${status} ${said}`.trim(),
    kind: kindOf(status, code),
    advice: adviceOf(status, code),
    blames: blameOf(status, code),
    retryAfterMs: 1000 * Number(headers.get("retry-after")) || 0,
  };
}

/** Takes what `fetch` has thrown. */
export function networkProblem(error: unknown): Problem {
  const cause = (error as Error).cause ?? error;
  const { code = "" } = cause as NodeJS.ErrnoException;
  return CONNECTION_PROBLEMS[code] ?? { kind: "doubtful", text: errorMessage(cause) };
}
