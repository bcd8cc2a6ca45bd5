/** Requests to one bucket of S3: their addresses, signatures, repetitions and errors. */
import { createHash } from "node:crypto";
import { isIP } from "node:net";
import { concatBytes, errorMessage, escapeControls, KIB, utf8Decode } from "../base/index.js";
import { sleep } from "../timers/index.js";
import { notAllowed, storageFailure } from "./errors.js";
import type { S3Location } from "./types.js";

const DEFAULT_REGION = "us-east-1";
/** Bucket and region become parts of a host name, so they must not be able to end it. */
const BUCKET = /^[A-Za-z0-9][\w.-]*$/;
const REGION = /^[\w-]*$/;
const HOST_LABEL = /^[a-z0-9-]+$/;
/** For one request with its whole answer. */
const REQUEST_TIMEOUT_MS = 120_000;
/** The waits before a request is sent again. */
const RETRY_WAITS_MS = [200, 1000, 3000];
const ERROR_BYTES_MAX = 64 * KIB;

export interface S3Request {
  readonly method: "GET" | "HEAD" | "PUT" | "POST" | "DELETE";
  /** Empty for the bucket itself. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** The longest answer that makes sense. */
  readonly answerBytesMax?: number;
  /** Whether 404 is an answer, and no failure. */
  readonly mayBeMissing?: boolean;
}

export interface S3Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Uint8Array;
}

/** Returns the address of the service. Throws if the location has none. */
export function endpointOf({ bucket, endpoint, region }: S3Location): URL {
  if (!BUCKET.test(bucket)) throw notAllowed(`${JSON.stringify(bucket)} is no name of a bucket`);
  if (!REGION.test(region)) throw notAllowed(`${JSON.stringify(region)} is no name of a region`);
  const text = endpoint || `https://s3.${region || DEFAULT_REGION}.amazonaws.com`;
  const url = /^https?:\/\//i.test(text) && URL.canParse(text) ? new URL(text) : undefined;
  if (url !== undefined && url.username === "" && url.password === "") return url;
  throw notAllowed("the endpoint of S3 must look like http://host:9000 or https://host");
}

/** Returns the text of each element with this name. S3's answers have no attributes and no nesting of a name. */
export function xmlTexts(body: Uint8Array, name: string): string[] {
  const entities: Record<string, string> = { lt: "<", gt: ">", amp: "&", quot: '"', apos: "'" };
  const unescaped = (text: string): string =>
    text.replace(/&(#x?)?(\w{1,6});/g, (whole, number: string | undefined, code: string) => {
      if (number === undefined) return entities[code] ?? whole;
      return String.fromCharCode(Number.parseInt(code, number === "#" ? 10 : 16));
    });
  const found = utf8Decode(body).matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, "g"));
  return [...found].map((match) => unescaped(match[1] ?? ""));
}

async function bodyOf({ body }: Response, bytesMax: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of (body ?? []) as AsyncIterable<Uint8Array>) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw new Error(`the answer has more than ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return concatBytes(...chunks);
}

/** BR asks again if a failure to put or get an object says "connection refused". */
function networkProblem(error: unknown): string {
  const cause = (error as Error).cause ?? error;
  const isRefused = (cause as NodeJS.ErrnoException).code === "ECONNREFUSED";
  return isRefused ? "connection refused" : errorMessage(cause);
}

function statusProblem({ body, status }: S3Answer): string {
  const said = [...xmlTexts(body, "Code"), ...xmlTexts(body, "Message")].join(": ");
  const text = escapeControls(`HTTP ${status} ${said}`.trim().slice(0, 300));
  if (status === 401 || status === 403) return `${text}; check the keys and their rights`;
  return status >= 300 && status < 400 ? `${text}; check the region and the endpoint` : text;
}

export class S3Requests {
  private readonly bucketUrl: string;
  private readonly origin: string;

  constructor(
    private readonly location: S3Location,
    private readonly signal: AbortSignal | undefined,
  ) {
    const { bucket, forcePathStyle } = location;
    const { host, hostname, origin, pathname, protocol } = endpointOf(location);
    const hasSubdomains = hostname.includes(".") && isIP(hostname) === 0;
    const path = pathname.replace(/\/$/, "");
    const isInHost = !forcePathStyle && hasSubdomains && HOST_LABEL.test(bucket);
    this.origin = origin;
    this.bucketUrl = isInHost
      ? `${protocol}//${bucket}.${host}${path}`
      : `${origin}${path}/${bucket}`;
  }

  /** Returns a successful answer. It repeats a request after a failure that may pass. */
  async send(request: S3Request): Promise<S3Answer> {
    for (let tries = 0; ; tries++) {
      const answer = await this.sendOnce(request).catch(networkProblem);
      const isAnswered = typeof answer !== "string";
      if (isAnswered && isSuccess(request, answer)) return answer;
      const mayPass = !isAnswered || answer.status >= 500 || [200, 429].includes(answer.status);
      const waitMs = RETRY_WAITS_MS[tries];
      if (!mayPass || waitMs === undefined || this.signal?.aborted === true) {
        throw this.failure(request, isAnswered ? statusProblem(answer) : answer);
      }
      await sleep(waitMs);
    }
  }

  failure({ key, method }: Pick<S3Request, "key" | "method">, problem: string): Error {
    const verb = { GET: "get", HEAD: "get", PUT: "put", POST: "put", DELETE: "delete" }[method];
    const what = key === "" ? "list" : `${verb} object`;
    const place = `s3://${this.location.bucket}/${key}`;
    return storageFailure(`failed to ${what} ${place} at ${this.origin}: ${problem}`);
  }

  private async sendOnce(request: S3Request): Promise<S3Answer> {
    const { answerBytesMax = 0, body, key, method, query = {} } = request;
    const search = Object.entries(query).map(
      ([name, text]) => `${name}=${encodeURIComponent(text)}`,
    );
    const path = key.split("/").map(encodeURIComponent).join("/");
    const url = `${this.bucketUrl}/${path}${search.length > 0 ? "?" : ""}${search.join("&")}`;
    const digest = body && { "content-md5": createHash("md5").update(body).digest("base64") };
    const headers = await this.signed(method, url, { ...request.headers, ...digest });
    const timeout = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
    const signal = this.signal === undefined ? timeout : AbortSignal.any([timeout, this.signal]);
    // A redirect would lead to a host that nobody has allowed.
    const init = { method, headers, body: body ?? null, signal, redirect: "manual" } as const;
    const response = await fetch(url, init);
    const bytes = await bodyOf(response, Math.max(answerBytesMax, ERROR_BYTES_MAX));
    return { status: response.status, headers: response.headers, body: bytes };
  }

  private async signed(
    method: string,
    url: string,
    headers: Record<string, string>,
  ): Promise<Headers> {
    const { env } = process;
    const { accessKey, region, secretAccessKey, sessionToken } = this.location;
    const [accessKeyId = "", secret = "", token = ""] =
      accessKey === ""
        ? [env.AWS_ACCESS_KEY_ID, env.AWS_SECRET_ACCESS_KEY, env.AWS_SESSION_TOKEN]
        : [accessKey, secretAccessKey, sessionToken];
    if (accessKeyId === "") return new Headers(headers);
    const { AwsV4Signer } = await import("aws4fetch");
    const keys = { accessKeyId, secretAccessKey: secret, sessionToken: token };
    const scope = { service: "s3", region: region || DEFAULT_REGION };
    return (await new AwsV4Signer({ method, url, headers, ...keys, ...scope }).sign()).headers;
  }
}

function isSuccess({ mayBeMissing, method }: S3Request, { body, status }: S3Answer): boolean {
  if (status === 404) return mayBeMissing === true;
  // S3 sends the status of a completion before it knows the outcome.
  const hasError = method === "POST" && xmlTexts(body, "Code").length > 0;
  return status >= 200 && status < 300 && !hasError;
}
