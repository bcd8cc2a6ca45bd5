/** The connections to S3 and to AWS's token services. With HTTP/1.1, a damaged one fails only its own request. */
import { Readable } from "node:stream";
import type { NodeHttpHandler } from "@smithy/node-http-handler";
import { MIB, rethrowAssertion, type Timers } from "../../base/index.js";
import { notAllowed } from "./errors.js";

/** How long a connection may take to open, and how long it stays in the pool. */
const CONNECTION_MS = 10_000;
/** An attempt ends when no byte of its response has come for so long. A completion can send blanks for minutes. */
export const SILENCE_MS = 120_000;
/** A request gets that time once more for each so many bytes that it sends. */
const BYTES_PER_SILENCE = 8 * MIB;
/** A page of a listing has up to 1,000 keys of up to 1 KiB, which their encoding may make three times as long. */
const DOCUMENT_BYTES_MAX = 8 * MIB;

type Handle = NodeHttpHandler["handle"];

/** By the URL of their proxy. */
const pools = new Map<string | undefined, NodeHttpHandler>();

/** Returns the proxy for an origin, from HTTPS_PROXY and NO_PROXY. */
export async function proxyFor(origin: string): Promise<URL | undefined> {
  const given = process.env.https_proxy || process.env.HTTPS_PROXY;
  const { sdk } = await import("./s3_sdk.js");
  if (!given || !origin.startsWith("https:")) return undefined;
  // As for curl and Go, "example.com" in NO_PROXY covers its subdomains. The library needs a leading dot for that.
  const labels = new URL(origin).host.split(".");
  const domains = labels.map((_, i) => `https://${labels.slice(i).join(".")}`);
  // The end of an IP address is no domain: a URL would read the "127.0.1" of 10.127.0.1 as 127.0.0.1.
  const isDomain = (url: string): boolean => URL.canParse(url) && new URL(url).origin === url;
  if (domains.some((domain) => isDomain(domain) && sdk.getProxyForUrl(domain) === "")) return undefined;
  const text = given.includes("://") ? given : `http://${given}`;
  if (/^https?:/i.test(text) && URL.canParse(text)) return new URL(text);
  // The variable is not quoted, because it may hold a password.
  throw notAllowed(`HTTPS_PROXY must look like http://host:3128; correct it, or add the host of ${origin} to NO_PROXY`);
}

/** Sends a request of the SDK. It follows no redirect, which would lead to a host that nobody has allowed. */
export const handle: Handle = async (request, options) => {
  const { hostname, port, protocol } = request;
  const proxy = await proxyFor(`${protocol}//${hostname}${port ? `:${port}` : ""}`);
  const { sdk } = await import("./s3_sdk.js");
  const agent = { keepAlive: true, maxSockets: Number.POSITIVE_INFINITY, timeout: CONNECTION_MS };
  const pool =
    pools.get(proxy?.href) ??
    new sdk.NodeHttpHandler({
      connectionTimeout: CONNECTION_MS,
      httpAgent: agent,
      httpsAgent: proxy === undefined ? agent : new sdk.HttpsProxyAgent({ ...agent, proxy }),
    });
  pools.set(proxy?.href, pool);
  return pool.handle(request, options);
};

const rootOf = (xml: Buffer): string | undefined => /<(\w+)/.exec(xml.toString())?.[1];

/** The headers that callers read from the SDK's output. */
const USED_HEADERS = new Set(["content-length", "content-range", "etag"]);
/** The elements of a listing that the SDK would parse as dates, numbers or booleans, and that no caller reads. */
const UNUSED_ELEMENTS =
  /<(LastModified|Size|RestoreStatus|KeyCount|MaxKeys)(?:\s[^<>]*?)?(?:\/>|>.{0,1024}?<\/\1\s*>)/gs;

/** The SDK refuses a whole response if it cannot parse one field, and services differ in how they write dates. */
function usedHeaders(headers: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => USED_HEADERS.has(name)));
}

/** Like usedHeaders(), for a listing. */
function usedElements(xml: Buffer): Buffer {
  return Buffer.from(xml.toString("latin1").replace(UNUSED_ELEMENTS, ""), "latin1");
}

/** One attempt of a request. The SDK by itself would accept a response of any length. */
export class S3Attempt {
  /** Present once the whole response has arrived. */
  response: { readonly status: number; readonly headers: Readonly<Record<string, string>> } | undefined;

  constructor(
    private readonly timers: Timers,
    private readonly cancel: AbortSignal,
  ) {}

  readonly handle: Handle = async (request) => {
    this.response = undefined;
    const silence = new AbortController();
    // BR asks again after the words "timeout after".
    const onSilence = (): void =>
      silence.abort(new Error(`timeout after ${SILENCE_MS / 1000} s or more without an answer`));
    const { "content-length": sent = 0, range } = request.headers;
    let endSilence = this.timers.after(SILENCE_MS * (1 + Math.floor(Number(sent) / BYTES_PER_SILENCE)), onSilence);
    const [from = 0, to = 0] = range?.match(/\d+/g)?.map(Number) ?? [];
    const bytesMax = Math.max(to - from + 1, DOCUMENT_BYTES_MAX);
    const onCancel = (): void => silence.abort();
    this.cancel.addEventListener("abort", onCancel);
    try {
      this.cancel.throwIfAborted();
      const { response } = await handle(request, { abortSignal: silence.signal });
      const chunks: Buffer[] = [];
      let bytes = 0;
      for await (const chunk of response.body as AsyncIterable<Buffer>) {
        endSilence();
        endSilence = this.timers.after(SILENCE_MS, onSilence);
        bytes += chunk.length;
        if (bytes > bytesMax) throw new Error(`the response has more than ${bytesMax} bytes`);
        chunks.push(chunk);
      }
      const body = Buffer.concat(chunks);
      const root = range === undefined ? rootOf(body) : undefined;
      this.response = { status: response.statusCode, headers: response.headers };
      response.headers = usedHeaders(response.headers);
      response.body = Readable.from([root === "ListBucketResult" ? usedElements(body) : body]);
      // The SDK sees an error behind a status of 200 only if the last bytes are its closing tag.
      if (response.statusCode === 200 && root === "Error") response.statusCode = 503;
      return { response };
    } catch (error) {
      rethrowAssertion(error);
      throw silence.signal.reason ?? error;
    } finally {
      // After an early refusal, the rest of an upload would hold its connection, and with it the process.
      silence.abort();
      endSilence();
      this.cancel.removeEventListener("abort", onCancel);
    }
  };
}
