/** Requests to one bucket of S3: their address, their keys and their repetitions. AWS's SDK speaks the protocol. */

import { createHash } from "node:crypto";
import { isIP } from "node:net";
import type { S3 } from "@aws-sdk/client-s3";
import { err, escapeControls, namesSecret, ok, type Result, rethrowAssertion, type Timers } from "../../base/index.js";
import { callAfter, offAbort, onAbort } from "../../base/timers/index.js";
import { notAllowed, storageFailure } from "./errors.js";
import { proxyFor, S3Attempt } from "./s3_http.js";
import { type Keys, S3Keys } from "./s3_keys.js";
import { codeOf, type Problem, passing, problemOf } from "./s3_problems.js";
import { DEFAULT_REGION, type S3Location } from "./types.js";

/** Bucket and region become parts of a host name, so they must not be able to end it. */
const BUCKET = /^[A-Za-z0-9][\w.-]*$/;
const REGION = /^[\w-]*$/;
const HOST_LABEL = /^[a-z0-9-]+$/;
/** TiKV's numbers. The waits double, and come to about three minutes. */
const TRIES_MAX = 14;
const WAIT_MS_MAX = 32_000;
const FIRST_WAIT_MS = 250;
/** A mistyped endpoint is reported within seconds. */
const DOUBTFUL_TRIES_MAX = 5;
/** How long a cancellation waits for a request that `outlivesCancel`. */
export const GRACE_MS = 8000;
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

export interface S3Request<T> {
  /** For messages. */
  readonly verb: "get object" | "put object" | "delete object" | "list";
  /** The key of the object, or the prefix of the listing. */
  readonly key: string;
  /** The results for the statuses and error codes that are no failures. */
  readonly answers?: Readonly<Record<number | string, T>>;
  /** Whether something would stay behind if a cancellation ended it at once. */
  readonly outlivesCancel?: boolean;
  readonly triesMax?: number;
}

/** Makes one attempt. A status of 200 proves nothing, so it checks the output for what only a whole response has. */
type Call<T> = (s3: S3, target: { Bucket: string; Key: string }) => Promise<Result<T, Problem>>;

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
  /** Whether the service has answered that it does not implement If-None-Match. */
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

  /** Returns the result of `call`, which it repeats after a failure that may pass. */
  async send<T>(request: S3Request<NoInfer<T>>, call: Call<T>): Promise<T> {
    const cancel = new AbortController();
    let endGrace = (): void => {};
    const endListening = whenAborted(this.signal, () => {
      if (request.outlivesCancel !== true) cancel.abort();
      else endGrace = this.timers.after(GRACE_MS, () => cancel.abort());
    });
    try {
      return await this.repeat(request, call, cancel.signal);
    } finally {
      endListening();
      endGrace();
    }
  }

  failure({ key, verb }: S3Request<unknown>, problem: string, proxy?: URL): Error {
    const route = `${this.origin}${proxy === undefined ? "" : ` through the proxy ${proxy.origin}`}`;
    return storageFailure(`failed to ${verb} s3://${this.location.bucket}/${key} at ${route}: ${problem}`);
  }

  private async repeat<T>(request: S3Request<T>, call: Call<T>, cancel: AbortSignal): Promise<T> {
    const proxy = await proxyFor(new URL(this.bucketUrl).origin);
    const { triesMax = this.triesMax } = request;
    let mayRenew = this.keys.areRenewable;
    /** What is known of the keys, once the service has refused them. */
    let keysAdvice: string | undefined;
    for (let tries = 1; !cancel.aborted; tries++) {
      const found = await this.keys.current();
      const keys = found.ok ? found.value : undefined;
      const outcome = found.ok ? await this.sendOnce(request, call, keys, cancel) : passing(found.error);
      this.hasAnswered ||= outcome.ok || outcome.error.kind === "passing";
      if (outcome.ok) return outcome.value;
      if (cancel.aborted) break;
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
        throw this.failure(request, shown({ ...problem, advice }, keys, tries), proxy);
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

  private async sendOnce<T>(
    { answers = {}, key }: S3Request<T>,
    call: Call<T>,
    keys: Keys | undefined,
    cancel: AbortSignal,
  ): Promise<Result<T, Problem>> {
    const attempt = new S3Attempt(this.timers, cancel);
    const s3 = await this.clientFor(attempt, keys);
    try {
      return await call(s3, { Bucket: this.location.bucket, Key: key });
    } catch (error) {
      rethrowAssertion(error);
      const answer = [attempt.response?.status ?? "", codeOf(error)].find((it) => Object.hasOwn(answers, it));
      return answer === undefined ? err(problemOf(error, attempt.response)) : ok(answers[answer] as T);
    }
  }

  /** A client is only a configuration; the connections are shared. */
  private async clientFor({ handle }: S3Attempt, keys: Keys | undefined): Promise<S3> {
    const { sdk } = await import("./s3_sdk.js");
    const signingRegion = this.location.region || DEFAULT_REGION;
    const authSchemes = [{ name: "sigv4", signingName: "s3", signingRegion, properties: {} }];
    return new sdk.S3({
      requestHandler: { handle },
      // The SDK's rules would derive other hosts from some names of buckets, and refuse some regions of other services.
      endpointProvider: () => ({ url: new URL(this.bucketUrl), properties: { authSchemes } }),
      // With these settings, the machine's profile changes only the user agent, and no metadata service is asked.
      ...{ endpoint: this.origin, region: DEFAULT_REGION, defaultsMode: "standard", authSchemePreference: [] },
      ...{ useDualstackEndpoint: false, useFipsEndpoint: false, retryMode: "standard", maxAttempts: 1 },
      credentials: { accessKeyId: "", secretAccessKey: "", ...keys },
      ...(keys === undefined && { signer: { sign: async (request) => request } }),
      // Many services refuse the SDK's own checksums, or Expect. Uploads carry Content-MD5 instead.
      ...{ requestChecksumCalculation: "WHEN_REQUIRED", responseChecksumValidation: "WHEN_REQUIRED" },
      expectContinueHeader: false,
      // A wrong clock is reported, because it would also give a store wrong timestamps and expiries.
      disableClockSkewCorrection: true,
    });
  }
}
