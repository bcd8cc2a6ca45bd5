/** Reads of S3: ranges of an object, and the keys below a prefix. */
import { EMPTY_BYTES, err, MIB, ok, type Result } from "../base/index.js";
import {
  childrenOf,
  documentOf,
  notOfS3,
  type Problem,
  passing,
  type S3Answer,
  textOf,
} from "./s3_answers.js";
import type { S3Requests } from "./s3_requests.js";
import type { FileReader } from "./types.js";

/** A page has up to 1,000 keys of up to 1 KiB, which XML may make several times as long. */
const PAGE_BYTES_MAX = 8 * MIB;
/** A longer listing fails. */
const KEYS_MAX = 1_000_000;
const PAGES_MAX = 10_000;

interface Head {
  readonly size: number;
  readonly etag: string | null;
}

function headOf({ headers, status }: S3Answer): Result<Head | undefined, Problem> {
  if (status === 404) return ok(undefined);
  const size = Number(headers.get("content-length") ?? Number.NaN);
  if (!Number.isSafeInteger(size)) return notOfS3("the answer has no length");
  return ok({ size, etag: headers.get("etag") });
}

/** Returns undefined if there is no such object. */
export async function openObject(
  requests: S3Requests,
  key: string,
): Promise<FileReader | undefined> {
  const head = await requests.send({ method: "HEAD", key, mayBeMissing: true }, headOf);
  if (head === undefined) return undefined;
  const { etag, size } = head;
  const read = async (offset: number, length: number): Promise<Uint8Array> => {
    // HTTP has no empty range.
    if (length === 0) return EMPTY_BYTES;
    const span = `${offset}-${offset + length - 1}`;
    const range = `bytes=${span}`;
    // All reads must be of one version of the object.
    const headers = etag === null ? { range } : { range, "if-match": etag };
    return requests.send({ method: "GET", key, headers, answerBytesMax: length }, (answer) => {
      const { body, status } = answer;
      const sent = answer.headers.get("content-range");
      const isRange =
        status === 206 ? (sent?.startsWith(`bytes ${span}/`) ?? true) : length === size;
      if (!isRange)
        return err({ kind: "final", text: `got ${sent ?? "the whole object"} for ${range}` });
      return body.length === length ? ok(body) : passing(`got ${body.length} bytes for ${range}`);
    });
  };
  return { size, read, close: async () => {} };
}

interface Page {
  readonly keys: readonly string[];
  /** The token of the next page; undefined on the last. */
  readonly next: string | undefined;
}

/** Only IsTruncated tells the last page: any page may have few keys, or none. */
function pageOf(answer: S3Answer, token: string): Result<Page, Problem> {
  const page = documentOf(answer, "ListBucketResult");
  if (!page.ok) return page;
  const keys = childrenOf(page.value, "Contents").map((entry) => textOf(entry, "Key"));
  if (textOf(page.value, "IsTruncated") === "false") return ok({ keys, next: undefined });
  const next = textOf(page.value, "NextContinuationToken");
  if (next !== "" && next !== token) return ok({ keys, next });
  return notOfS3("a page is not the last, and names no next one");
}

/** Returns all keys that begin with `prefix`, or throws. */
export async function listKeys(requests: S3Requests, prefix: string): Promise<string[]> {
  const request = { method: "GET", key: "", answerBytesMax: PAGE_BYTES_MAX } as const;
  const keys: string[] = [];
  let token = "";
  for (let pages = 0; pages < PAGES_MAX && keys.length <= KEYS_MAX; pages++) {
    const query = {
      "list-type": "2",
      prefix,
      ...(token !== "" && { "continuation-token": token }),
    };
    const page: Page = await requests.send({ query, ...request }, (answer) =>
      pageOf(answer, token),
    );
    for (const key of page.keys) keys.push(key);
    if (page.next === undefined) return keys;
    token = page.next;
  }
  throw requests.failure(request, "the listing is too long; name a new prefix for each backup");
}
