/**
 * A bucket in memory behind `withS3Mock`, as strict as the strictest service: parts have one size, a completed
 * upload is forgotten, and a listing has short and empty pages. It fails as the test tells it to.
 */
import { createHash } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { MIB } from "../../../src/base/index.js";
import { type S3Mock, withS3Mock } from "./s3_mock.js";

export type Operation = "put" | "begin" | "part" | "complete" | "abort" | "head" | "get" | "list" | "delete";

export interface Reply {
  readonly status: number;
  readonly headers?: Record<string, string | number>;
  readonly body?: string | Buffer;
}

export interface Exchange {
  readonly operation: Operation;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** Carries the request out, and returns the right answer. */
  apply(): Reply;
}

const DECLARATION = '<?xml version="1.0" encoding="UTF-8"?>\n';
const md5 = (bytes: Buffer): Buffer => createHash("md5").update(bytes).digest();
const byBytes = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));
const escaped = (text: string): string => text.replace(/\W/gu, (char) => `&#${char.codePointAt(0)};`);

export function xml(root: string, content: string, status = 200): Reply {
  return { status, body: `${DECLARATION}<${root} xmlns="urn:s3">${content}</${root}>` };
}

export function refusal(status: number, code: string, message = "no"): Reply {
  return xml("Error", `<Code>${code}</Code><Message>${escaped(message)}</Message>`, status);
}

function operationOf(method: string | undefined, key: string, isOfUpload: boolean): Operation {
  if (method === "PUT") return isOfUpload ? "part" : "put";
  if (method === "POST") return isOfUpload ? "complete" : "begin";
  if (method === "DELETE") return isOfUpload ? "abort" : "delete";
  if (method === "HEAD") return "head";
  return key === "" ? "list" : "get";
}

export class Bucket {
  readonly objects = new Map<string, Buffer>();
  /** The parts of each open upload. */
  readonly uploads = new Map<string, Buffer[]>();
  /** Returns what to answer, or undefined if it has taken care of the connection. */
  serve = ({ apply }: Exchange): Reply | undefined => apply();
  /** Keys on each page that has any. */
  pageKeys = 2;
  ignoresStartAfter = false;
  private readonly etags = new WeakMap<Buffer, string>();
  private ids = 0;

  onRequest(response: ServerResponse, request: IncomingMessage, body: Buffer): void {
    const { pathname, searchParams: query } = new URL(request.url ?? "", "http://s3.test");
    const key = decodeURIComponent(pathname).replace("/bucket/", "");
    const operation = operationOf(request.method, key, query.has("uploadId"));
    const apply = (): Reply => {
      if (request.method === "PUT" && request.headers["content-md5"] !== md5(body).toString("base64")) {
        return refusal(400, "InvalidDigest");
      }
      if (query.has("uploadId")) return this.onUpload(operation, key, query, body);
      if (operation === "list") return this.page(query);
      if (operation === "get" || operation === "head") return this.read(key, request);
      if (request.headers["if-none-match"] === "*" && this.objects.has(key)) return refusal(412, "PreconditionFailed");
      return this.change(operation, key, body);
    };
    const reply = this.serve({ operation, request, response, apply });
    if (reply !== undefined) response.writeHead(reply.status, reply.headers).end(reply.body);
  }

  private etagOf(bytes: Buffer): string {
    if (!this.etags.has(bytes)) this.etags.set(bytes, `"${++this.ids}"`);
    return this.etags.get(bytes) as string;
  }

  private change(operation: Operation, key: string, body: Buffer): Reply {
    if (operation === "begin") {
      const id = `a&b+/${++this.ids}=`;
      this.uploads.set(id, []);
      return xml("InitiateMultipartUploadResult", `<UploadId>${escaped(id)}</UploadId>`);
    }
    this.objects.delete(key);
    if (operation === "delete") return { status: 204 };
    this.objects.set(key, body);
    return { status: 200, headers: { etag: this.etagOf(body) } };
  }

  private onUpload(operation: Operation, key: string, query: URLSearchParams, body: Buffer): Reply {
    const id = query.get("uploadId") ?? "";
    const parts = this.uploads.get(id);
    if (parts === undefined) return refusal(404, "NoSuchUpload");
    if (operation === "part") {
      parts[Number(query.get("partNumber")) - 1] = body;
      return { status: 200, headers: { etag: this.etagOf(body) } };
    }
    if (operation === "complete") {
      const size = Math.max(5 * MIB, parts[0]?.length ?? 0);
      const listed = `${body}`.replaceAll("&quot;", '"');
      const isGood = (part: Buffer, i: number): boolean =>
        listed.includes(`<ETag>${this.etagOf(part)}</ETag><PartNumber>${i + 1}</PartNumber>`) &&
        (i === parts.length - 1 ? part.length <= size : part.length === size);
      if (!parts.every(isGood)) return refusal(400, "InvalidPart");
      this.objects.set(key, Buffer.concat(parts));
    }
    this.uploads.delete(id);
    if (operation === "abort") return { status: 204 };
    return {
      status: 200,
      body: `  \n${xml("CompleteMultipartUploadResult", "<ETag>1</ETag>").body}`,
    };
  }

  private read(key: string, { headers }: IncomingMessage): Reply {
    const object = this.objects.get(key);
    if (object === undefined) return refusal(404, "NoSuchKey");
    const etag = this.etagOf(object);
    if ((headers["if-match"] ?? etag) !== etag) return refusal(412, "PreconditionFailed");
    const [from, to] = headers.range?.match(/\d+/g)?.map(Number) ?? [];
    if (to === undefined) return { status: 200, headers: { etag, "content-length": object.length } };
    if ((from ?? 0) >= object.length) return refusal(416, "InvalidRange");
    const range = `bytes ${from}-${Math.min(to, object.length - 1)}/${object.length}`;
    const body = object.subarray(from, to + 1);
    return { status: 206, headers: { etag, "content-range": range }, body };
  }

  /** Every other page is empty, also the first; the others have `pageKeys`. */
  private page(query: URLSearchParams): Reply {
    const token = query.get("continuation-token") ?? `+&/0/${encodeURIComponent(query.get("start-after") ?? "")}`;
    const [, count, start = ""] = /^\+&\/(\d+)\/(.*)$/s.exec(token) ?? [];
    const [number, after] = [Number(count), decodeURIComponent(start)];
    const keys = [...this.objects.keys()]
      .filter((key) => key.startsWith(query.get("prefix") ?? ""))
      .filter((key) => this.ignoresStartAfter || byBytes(key, after) > 0)
      .sort(byBytes);
    const from = Math.floor(number / 2) * this.pageKeys;
    const listed = number % 2 === 0 ? [] : keys.slice(from, from + this.pageKeys);
    const encoding = query.get("encoding-type") === "url" ? "<EncodingType>url</EncodingType>" : "";
    const encoded = (key: string): string => (encoding ? encodeURIComponent(key).replaceAll("%20", "+") : escaped(key));
    const contents = listed.map((key) => `<Contents><Key>${encoded(key)}</Key></Contents>`);
    const hasMore = from + listed.length < keys.length;
    const next = hasMore ? `<NextContinuationToken>+&amp;/${number + 1}/${start}</NextContinuationToken>` : "";
    return xml("ListBucketResult", `<IsTruncated>${hasMore}</IsTruncated>${encoding}${next}${contents.join("")}`);
  }
}

export function withBucket(work: (bucket: Bucket, mock: S3Mock) => Promise<void>): Promise<void> {
  const bucket = new Bucket();
  return withS3Mock(
    (...exchange) => bucket.onRequest(...exchange),
    (mock) => work(bucket, mock),
  );
}
