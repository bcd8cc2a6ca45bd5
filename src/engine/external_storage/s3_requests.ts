/** Requests to one bucket of S3: their addresses, signatures, deadlines and repetitions. */

import { createHash } from "node:crypto";
import { isIP } from "node:net";
import {
  concatBytes,
  err,
  escapeControls,
  KIB,
  MIB,
  namesSecret,
  ok,
  type Result,
  rethrowAssertion,
  type Timers,
} from "../../base/index.js";
import { callAfter, offAbort, onAbort } from "../../base/timers/index.js";
import { notAllowed, storageFailure } from "./errors.js";
import { networkProblem, type Problem, passing, problemOf, type S3Answer } from "./s3_answers.js";
import { type Keys, S3Keys } from "./s3_keys.js";
import type { S3Location } from "./types.js";

const DEFAULT_REGION = "us-east-1";
/** Bucket and region become parts of a host name, so they must not be able to end it. */
const BUCKET = /^[A-Za-z0-9][\w.-]*$/;
const REGION = /^[\w-]*$/;
const HOST_LABEL = /^[a-z0-9-]+$/;
/** A try ends when no byte of its answer has come for so long. A completion can send blanks for minutes. */
export const SILENCE_MS = 120_000;
/** A request gets that time once more for each so many bytes that it sends. */
const BYTES_PER_SILENCE = 8 * MIB;
/** TiKV's numbers. The waits double, and come to about three minutes. */
const TRIES_MAX = 14;
const WAIT_MS_MAX = 32_000;
const FIRST_WAIT_MS = 250;
/** A mistyped endpoint is reported within seconds. */
const DOUBTFUL_TRIES_MAX = 5;
/** How long a cancellation waits for a request that `outlivesCancel`. */
export const GRACE_MS = 8000;
const DOCUMENT_BYTES_MAX = 64 * KIB;
/** A shorter key is a placeholder, and hiding it would take letters out of every word. */
const KEY_LENGTH_MIN = 4;
const PROBLEM_LENGTH_MAX = 300;

export interface S3Deps {
  /** Ends requests and waits that are under way. */
  readonly signal?: AbortSignal | undefined;
  readonly timers?: Timers;
  /** For a caller that repeats failed requests by itself. */
  readonly triesMax?: number | undefined;
  /** Whether the profiles and roles of this machine may sign. Never for a location that a request has named. */
  readonly usesProvider?: boolean;
}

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
  /** Further statuses that are answers. */
  readonly answers?: readonly number[];
  /** Whether something would stay behind if a cancellation ended it at once. */
  readonly outlivesCancel?: boolean;
  readonly triesMax?: number;
}

/** Takes an answer with a good status, and says whether the rest of it is good too. */
type ReadAnswer<T> = (answer: S3Answer) => Result<T, Problem>;

/**
 * Returns the address of the service. Throws if the location is malformed, without quoting it: after a
 * typing error, any part of a URL can hold a secret.
 */
export function endpointOf(location: S3Location): URL {
  const { acl, bucket, endpoint, prefix, region, sse, sseKmsKeyId, storageClass } = location;
  if ([bucket, prefix, endpoint, region, acl, sse, sseKmsKeyId, storageClass].some(namesSecret)) {
    throw notAllowed(
      'an S3 credential appears inside another part of the URL; write "?" before the first parameter, ' +
        'and "&" before each later parameter',
    );
  }
  if (!BUCKET.test(bucket)) {
    throw notAllowed("the text after s3:// is not a valid bucket name; write s3://BUCKET/PREFIX");
  }
  if (!REGION.test(region)) throw notAllowed("the S3 region must look like eu-west-1");
  const domain = region.startsWith("cn-") ? "amazonaws.com.cn" : "amazonaws.com";
  const text = endpoint || `https://s3.${region || DEFAULT_REGION}.${domain}`;
  if (/^https?:\/\/[^@=]+$/i.test(text) && URL.canParse(text)) return new URL(text);
  throw notAllowed("the S3 endpoint must look like http://host:9000 or https://host");
}

/** Calls back when the signal is aborted, or at once if it is. Returns what ends the listening. */
function whenAborted(signal: AbortSignal | undefined, callback: () => void): () => void {
  if (signal === undefined) return () => {};
  if (signal.aborted) callback();
  else onAbort(signal, callback);
  return () => offAbort(signal, callback);
}

/** Half of a wait is random, so that stores which S3 has throttled together do not return together. */
function waitMsAfter(tries: number, { retryAfterMs = 0 }: Problem): number {
  const fullMs = Math.min(FIRST_WAIT_MS * 2 ** (tries - 1), WAIT_MS_MAX);
  return Math.max((fullMs * (1 + Math.random())) / 2, Math.min(retryAfterMs, WAIT_MS_MAX));
}

/** A service may quote the request in its error, and with it a key. */
function shown({ advice, text }: Problem, keys: Keys | undefined, tries: number): string {
  const hidden = Object.values({ ...keys })
    .map((key) => key.trim())
    .flatMap((key) => (key.length < KEY_LENGTH_MIN ? [] : [key, encodeURIComponent(key)]))
    .sort((a, b) => b.length - a.length)
    .reduce((rest, key) => rest.replaceAll(key, "…"), text);
  const said = hidden.slice(0, PROBLEM_LENGTH_MAX);
  return escapeControls(`${said}${tries > 1 ? ` (${tries} tries)` : ""}${advice ? `; ${advice}` : ""}`);
}

export function md5Of(bytes: Uint8Array): string {
  return createHash("md5").update(bytes).digest("base64");
}

export class S3Requests {
  /** Whether the service has answered If-None-Match with 501. */
  refusesConditions = false;
  private readonly bucketUrl: string;
  private readonly keys: S3Keys;
  private readonly origin: string;
  private readonly signal: AbortSignal | undefined;
  private readonly timers: Timers;
  private readonly triesMax: number;
  /** Whether the endpoint has behaved like S3. */
  private hasAnswered = false;

  constructor(
    private readonly location: S3Location,
    {
      signal,
      timers = { after: (ms, callback) => callAfter(ms, callback) },
      triesMax = TRIES_MAX,
      usesProvider = false,
    }: S3Deps,
  ) {
    const { bucket, forcePathStyle } = location;
    const { host, hostname, origin, pathname, protocol } = endpointOf(location);
    const hasSubdomains = hostname.includes(".") && isIP(hostname) === 0;
    const path = pathname.replace(/\/$/, "");
    const isInHost = !forcePathStyle && hasSubdomains && HOST_LABEL.test(bucket);
    this.keys = new S3Keys(location, usesProvider, timers);
    this.signal = signal;
    this.timers = timers;
    this.triesMax = triesMax;
    this.origin = origin;
    this.bucketUrl = isInHost ? `${protocol}//${bucket}.${host}${path}` : `${origin}${path}/${bucket}`;
  }

  /** Returns what `read` makes of the answer. It repeats the request after a failure that may pass. */
  async send<T>(request: S3Request, read: ReadAnswer<T>): Promise<T> {
    const cancel = new AbortController();
    let endGrace = (): void => {};
    const endListening = whenAborted(this.signal, () => {
      if (request.outlivesCancel !== true) cancel.abort();
      else endGrace = this.timers.after(GRACE_MS, () => cancel.abort());
    });
    try {
      return await this.repeat(request, read, cancel.signal);
    } finally {
      endListening();
      endGrace();
    }
  }

  failure({ key, method, query }: S3Request, problem: string): Error {
    const verb = { GET: "get", HEAD: "get", PUT: "put", POST: "put", DELETE: "delete" }[method];
    const what = key === "" ? "list" : `${verb} object`;
    const place = `s3://${this.location.bucket}/${query?.prefix ?? key}`;
    return storageFailure(`failed to ${what} ${place} at ${this.origin}: ${problem}`);
  }

  private async repeat<T>(request: S3Request, read: ReadAnswer<T>, cancel: AbortSignal): Promise<T> {
    const { triesMax = this.triesMax } = request;
    let mayRenew = this.keys.areRenewable;
    /** What is known of the keys, once the service has refused them. */
    let keysAdvice: string | undefined;
    for (let tries = 1; !cancel.aborted; tries++) {
      const found = await this.keys.current();
      const keys = found.ok ? found.value : undefined;
      const answer = found.ok ? await this.sendOnce(request, keys, cancel) : passing(found.error);
      const outcome = answer.ok ? read(answer.value) : answer;
      this.hasAnswered ||= outcome.ok || outcome.error.kind === "passing";
      if (outcome.ok) return outcome.value;
      const problem = outcome.error;
      if (mayRenew && (keys === undefined ? problem.blames : problem.blames === "keys")) {
        const renewed = await this.keys.renew(keys);
        // Keys that follow an unsigned try may be too old themselves.
        mayRenew = keys === undefined && renewed.ok;
        if (renewed.ok && renewed.value) continue;
        if (!renewed.ok) keysAdvice = `${keys ? "" : "the request had no credentials; "}${renewed.error}`;
      }
      if (problem.kind === "final" || tries >= (this.hasAnswered ? triesMax : DOUBTFUL_TRIES_MAX)) {
        const advice = (problem.blames && keysAdvice) ?? problem.advice;
        throw this.failure(request, shown({ ...problem, advice }, keys, tries));
      }
      await this.pause(waitMsAfter(tries, problem), cancel);
    }
    throw this.failure(request, "cancelled");
  }

  private async pause(waitMs: number, cancel: AbortSignal): Promise<void> {
    const ends: (() => void)[] = [];
    await new Promise<void>((resolve) => {
      ends.push(this.timers.after(waitMs, resolve), whenAborted(cancel, resolve));
    });
    for (const end of ends) end();
  }

  /** Returns an answer with a good status. */
  private async sendOnce(
    request: S3Request,
    keys: Keys | undefined,
    cancel: AbortSignal,
  ): Promise<Result<S3Answer, Problem>> {
    const { answerBytesMax = 0, body = null, mayBeMissing = false, method } = request;
    const { headers, url } = await this.signed(request, keys).catch((error: unknown) => {
      rethrowAssertion(error);
      // The error quotes the header.
      const problem = "a key or a parameter has a character that HTTP forbids, such as a line break";
      throw this.failure(request, problem);
    });
    const end = new AbortController();
    // BR asks again after the words "timeout after".
    const onSilence = (): void =>
      end.abort(new Error(`timeout after ${SILENCE_MS / 1000} s or more without an answer`));
    const firstMs = SILENCE_MS * (1 + Math.floor((body?.length ?? 0) / BYTES_PER_SILENCE));
    let endSilence = this.timers.after(firstMs, onSilence);
    const endListening = whenAborted(cancel, () => end.abort());
    try {
      // A redirect would lead to a host that nobody has allowed.
      const response = await fetch(url, {
        method,
        headers,
        body,
        signal: end.signal,
        redirect: "manual",
      });
      const bytesMax = Math.max(answerBytesMax, DOCUMENT_BYTES_MAX);
      const chunks: Uint8Array[] = [];
      let bytes = 0;
      for await (const chunk of (response.body ?? []) as AsyncIterable<Uint8Array>) {
        endSilence();
        endSilence = this.timers.after(SILENCE_MS, onSilence);
        bytes += chunk.length;
        if (bytes > bytesMax) throw new Error(`the answer has more than ${bytesMax} bytes`);
        chunks.push(chunk);
      }
      const { status } = response;
      const answer = { status, headers: response.headers, body: concatBytes(...chunks) };
      const isExpected = (mayBeMissing && status === 404) || request.answers?.includes(status) === true;
      return response.ok || isExpected ? ok(answer) : err(problemOf(answer));
    } catch (error) {
      rethrowAssertion(error);
      return err(networkProblem(error));
    } finally {
      endSilence();
      endListening();
    }
  }

  private async signed(request: S3Request, keys: Keys | undefined): Promise<{ url: string; headers: Headers }> {
    const { body, key, method, query = {} } = request;
    const search = Object.entries(query).map(([name, text]) => `${name}=${encodeURIComponent(text)}`);
    const path = key.split("/").map(encodeURIComponent).join("/");
    const url = `${this.bucketUrl}/${path}${search.length > 0 ? "?" : ""}${search.join("&")}`;
    let headers = new Headers(request.headers);
    if (body !== undefined && !headers.has("content-md5")) headers.set("content-md5", md5Of(body));
    if (keys !== undefined) {
      const { AwsV4Signer } = await import("aws4fetch");
      const scope = { service: "s3", region: this.location.region || DEFAULT_REGION };
      ({ headers } = await new AwsV4Signer({ method, url, headers, ...keys, ...scope }).sign());
    }
    // A compressed answer has another length and ETag. Proxies change this header, so it is not signed.
    if (method === "HEAD") headers.set("accept-encoding", "identity");
    return { url, headers };
  }
}
