/** Reads of S3: ranges of an object, and the keys below a prefix. */
import { EMPTY_BYTES, err, MIB, ok, type Result, utf8, utf8Decode } from "../../base/index.js";
import { compareNames, namesIn } from "./names.js";
import { childrenOf, documentOf, notOfS3, type Problem, passing, type S3Answer, textOf } from "./s3_answers.js";
import type { S3Requests } from "./s3_requests.js";
import type { FileReader, NameRange } from "./types.js";

/** A page has up to 1,000 keys of up to 1 KiB, which XML may make several times as long. */
const PAGE_BYTES_MAX = 8 * MIB;
/** So many names take about a GiB. A caller with more of them lists by `after` and `limit`. */
const NAMES_MAX = 20_000_000;
/** A listing fails after so many pages in a row without a key. */
const EMPTY_PAGES_MAX = 10_000;
const NO_SUCH_RANGE = 416;

interface Head {
  readonly size: number;
  readonly etag: string | null;
}

function headOf({ headers, status }: S3Answer): Result<Head | undefined, Problem> {
  if (status === 404) return ok(undefined);
  const size = Number(headers.get("content-length") ?? Number.NaN);
  if (!Number.isSafeInteger(size)) return notOfS3("the response has no length");
  return ok({ size, etag: headers.get("etag") });
}

/** Returns undefined if there is no such object. */
export async function openObject(requests: S3Requests, key: string): Promise<FileReader | undefined> {
  const head = await requests.send({ method: "HEAD", key, mayBeMissing: true }, headOf);
  return head && readerOf(requests, key, head);
}

function readerOf(requests: S3Requests, key: string, { etag, size }: Head): FileReader {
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
      // rclone sends a range with the status 200.
      const isRange = sent?.startsWith(`bytes ${span}/`) ?? (status === 206 || length === size);
      if (!isRange) return err({ kind: "final", text: `got ${sent ?? "the whole object"} for ${range}` });
      return body.length === length ? ok(body) : passing(`got ${body.length} bytes for ${range}`);
    });
  };
  return { size, read, close: async () => {} };
}

/** An object whose first bytes have come. */
export interface BegunObject {
  readonly file: FileReader;
  readonly first: Uint8Array;
}

/** Returns the size of the object of which an answer is the start, if the answer tells it. */
function sizeOf({ headers, status }: S3Answer): number | undefined {
  const whole = status === 200 ? headers.get("content-length") : undefined;
  const text = /^bytes 0-\d+\/(\d+)$/.exec(headers.get("content-range") ?? "")?.[1] ?? whole;
  return status === NO_SUCH_RANGE || !text ? undefined : Number(text);
}

/** As `openObject`, but the one request also brings up to `length` bytes. */
export async function beginObject(requests: S3Requests, key: string, length: number): Promise<BegunObject | undefined> {
  const range = `bytes=0-${length - 1}`;
  const manner = { answerBytesMax: length, mayBeMissing: true, answers: [NO_SUCH_RANGE] };
  const begun = await requests.send<BegunObject | "missing" | "unsized">(
    { method: "GET", key, headers: { range }, ...manner },
    (answer) => {
      const { body: first, headers, status } = answer;
      if (status === 404) return ok("missing");
      const size = sizeOf(answer);
      if (size === undefined) return ok("unsized");
      if (first.length !== Math.min(length, size)) return passing(`got ${first.length} bytes for ${range}`);
      return ok({ first, file: readerOf(requests, key, { size, etag: headers.get("etag") }) });
    },
  );
  if (begun !== "unsized") return begun === "missing" ? undefined : begun;
  // An empty object has no range, and an answer without a size may have been cut off.
  const file = await openObject(requests, key);
  return file && { file, first: EMPTY_BYTES };
}

interface Page {
  readonly keys: readonly string[];
  /** The token of the next page; undefined on the last. */
  readonly next: string | undefined;
}

/** A part of a string keeps all of it in memory: here, a whole page. */
const detached = (text: string): string => utf8Decode(utf8(text));

/** Only IsTruncated tells the last page: any page may have few keys, or none. */
function pageOf(answer: S3Answer, tokens: ReadonlySet<string>): Result<Page, Problem> {
  const page = documentOf(answer, "ListBucketResult");
  if (!page.ok) return page;
  const keys = childrenOf(page.value, "Contents").map((entry) => textOf(entry, "Key"));
  if (textOf(page.value, "IsTruncated") === "false") return ok({ keys, next: undefined });
  const next = detached(textOf(page.value, "NextContinuationToken"));
  if (next !== "" && !tokens.has(next)) return ok({ keys, next });
  return notOfS3("a page is not the last, but has no continuation token");
}

/** Returns the names of a range below `prefix`, without it. They are complete, or it throws. */
export async function listNames(requests: S3Requests, prefix: string, range: NameRange): Promise<string[]> {
  const { after = "", limit = Number.POSITIVE_INFINITY } = range;
  const request = { method: "GET", key: "", answerBytesMax: PAGE_BYTES_MAX } as const;
  const [names, tokens] = [[] as string[], new Set<string>()];
  // rclone sorts by time, and skips all that is older than the object which start-after names. So it names none.
  const start = [...after].slice(0, -1).join("");
  let from: Record<string, string> = start === "" ? {} : { "start-after": prefix + start };
  let [last, isInOrder, emptyPages] = [start, true, 0];
  // A service that has ignored the start, or shown another order, may have lower names on any later page.
  // Only whole pages show that, so no request has max-keys.
  while (names.length < limit || !isInOrder) {
    const query = { "list-type": "2", prefix, ...from };
    const { keys, next } = await requests.send({ query, ...request }, (answer) => pageOf(answer, tokens));
    for (const name of keys.map((key) => key.slice(prefix.length))) {
      isInOrder &&= compareNames(last, name) <= 0;
      last = name;
      // This also drops the empty object by which some programs show a folder.
      if (compareNames(name, after) > 0) names.push(detached(name));
    }
    if (next === undefined) break;
    emptyPages = keys.length === 0 ? emptyPages + 1 : 0;
    const failure = (problem: string): Error => requests.failure({ query, ...request }, problem);
    if (emptyPages > EMPTY_PAGES_MAX) throw failure("the listing has no end");
    if (names.length > NAMES_MAX) throw failure(`it has more than ${NAMES_MAX} objects`);
    tokens.add(next);
    from = { "continuation-token": next };
  }
  return namesIn(names, range);
}
