/** Reads of S3: ranges of an object, and the keys below a prefix. */
import type { GetObjectCommandOutput, ListObjectsV2Output, S3ServiceException } from "@aws-sdk/client-s3";
import { EMPTY_BYTES, err, ok, type Result, rethrowAssertion, utf8, utf8Decode } from "../../base/index.js";
import { compareNames, namesIn } from "./names.js";
import { notOfS3, type Problem, passing } from "./s3_problems.js";
import type { S3Requests } from "./s3_requests.js";
import type { FileReader, NameRange } from "./types.js";
import { unescaped } from "./url.js";

/** So many names take about a GiB. A caller with more of them lists by `after` and `limit`. */
const NAMES_MAX = 20_000_000;
/** A listing fails after so many pages in a row without a key. */
const EMPTY_PAGES_MAX = 10_000;

const statusOf = (error: unknown): number | undefined =>
  (error as Partial<S3ServiceException>).$metadata?.httpStatusCode;

const bodyOf = async ({ Body }: GetObjectCommandOutput): Promise<Uint8Array> =>
  (await Body?.transformToByteArray()) ?? EMPTY_BYTES;

/** Returns undefined if there is no such object. */
export function openObject(requests: S3Requests, key: string): Promise<FileReader | undefined> {
  const request = { verb: "get object", key, answers: { 404: undefined } } as const;
  return requests.send<FileReader | undefined>(request, async (s3, target) => {
    const head = await s3.headObject(target).catch(async (error: unknown) => {
      rethrowAssertion(error);
      if (![400, 401, 403].includes(statusOf(error) ?? 0)) throw error;
      // A response to HEAD has no body, so only GET tells a wrong clock from wrong keys.
      await s3.getObject({ ...target, Range: "bytes=0-0" }).catch((reason: unknown) => {
        rethrowAssertion(reason);
        // An empty object has no range.
        if (statusOf(reason) !== 416) throw reason;
      });
    });
    if (head === undefined) return passing("HEAD was refused, but GET was not");
    const { ContentLength: size, ETag } = head;
    return size === undefined ? notOfS3("the response has no length") : ok(readerOf(requests, key, size, ETag));
  });
}

function readerOf(requests: S3Requests, key: string, size: number, etag: string | undefined): FileReader {
  const read = async (offset: number, length: number): Promise<Uint8Array> => {
    // HTTP has no empty range.
    if (length === 0) return EMPTY_BYTES;
    const span = `${offset}-${offset + length - 1}`;
    const range = `bytes=${span}`;
    return requests.send<Uint8Array>({ verb: "get object", key }, async (s3, target) => {
      // All reads must be of one version of the object.
      const output = await s3.getObject({ ...target, Range: range, IfMatch: etag });
      const [body, sent] = [await bodyOf(output), output.ContentRange];
      // rclone sends a range with the status 200.
      const isRange = sent?.startsWith(`bytes ${span}/`) ?? (statusOf(output) === 206 || length === size);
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

/** As `openObject`, but the one request also brings up to `length` bytes. */
export async function beginObject(requests: S3Requests, key: string, length: number): Promise<BegunObject | undefined> {
  const range = `bytes=0-${length - 1}`;
  const begun = await requests.send<BegunObject | "missing" | "unsized">(
    { verb: "get object", key, answers: { 404: "missing", 416: "unsized" } },
    async (s3, target) => {
      const output = await s3.getObject({ ...target, Range: range });
      const whole = statusOf(output) === 200 ? output.ContentLength : undefined;
      const size = Number(/^bytes 0-\d+\/(\d+)$/.exec(output.ContentRange ?? "")?.[1] ?? whole);
      if (Number.isNaN(size)) return ok("unsized");
      const first = await bodyOf(output);
      if (first.length !== Math.min(length, size)) return passing(`got ${first.length} bytes for ${range}`);
      return ok({ first, file: readerOf(requests, key, size, output.ETag) });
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

/** A part of a string keeps all of it in memory. */
const detached = (text: string): string => utf8Decode(utf8(text));

/** Only IsTruncated tells the last page: any page may have few keys, or none. */
function pageOf(page: ListObjectsV2Output, prefix: string, tokens: ReadonlySet<string>): Result<Page, Problem> {
  const { Contents = [], EncodingType, IsTruncated, NextContinuationToken: next } = page;
  const keys = Contents.map(({ Key = "" }) => (EncodingType === "url" ? unescaped(Key.replaceAll("+", " ")) : Key));
  // A service may ignore the encoding, or use it without saying so. Misread keys would hide files from a restore.
  if (!keys.every((key) => key.startsWith(prefix))) {
    const advice = "check the endpoint, or use a prefix of ASCII letters and digits";
    return err({ kind: "final", text: "the listing has a key outside the prefix", advice });
  }
  if (IsTruncated === false) return ok({ keys, next: undefined });
  if (next && !tokens.has(next)) return ok({ keys, next });
  return notOfS3("a page is not the last, but has no continuation token");
}

/** Returns the names of a range below `prefix`, without it. They are complete, or it throws. */
export async function listNames(requests: S3Requests, prefix: string, range: NameRange): Promise<string[]> {
  const { after = "", limit = Number.POSITIVE_INFINITY } = range;
  const request = { verb: "list", key: prefix } as const;
  const [names, tokens] = [[] as string[], new Set<string>()];
  // rclone sorts by time, and skips all that is older than the object which start-after names. So it names none.
  const start = [...after].slice(0, -1).join("");
  let from: Record<string, string> = start === "" ? {} : { StartAfter: prefix + start };
  let [last, isInOrder, emptyPages] = [start, true, 0];
  // A service that has ignored the start, or shown another order, may have lower names on any later page.
  // Only whole pages show that, so no request has max-keys.
  while (names.length < limit || !isInOrder) {
    // The SDK misreads XML's references to characters above U+FFFF, so the keys come in the encoding of URLs.
    const { keys, next } = await requests.send(request, async (s3, { Bucket }) =>
      pageOf(await s3.listObjectsV2({ Bucket, Prefix: prefix, EncodingType: "url", ...from }), prefix, tokens),
    );
    for (const name of keys.map((key) => key.slice(prefix.length))) {
      isInOrder &&= compareNames(last, name) <= 0;
      last = name;
      // This also drops the empty object by which some programs show a folder.
      if (compareNames(name, after) > 0) names.push(detached(name));
    }
    if (next === undefined) break;
    emptyPages = keys.length === 0 ? emptyPages + 1 : 0;
    const failure = (problem: string): Error => requests.failure(request, problem);
    if (emptyPages > EMPTY_PAGES_MAX) throw failure("the listing has no end");
    if (names.length > NAMES_MAX) throw failure(`it has more than ${NAMES_MAX} objects`);
    tokens.add(next);
    from = { ContinuationToken: next };
  }
  return namesIn(names, range);
}
