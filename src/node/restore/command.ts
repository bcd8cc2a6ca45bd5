/** The command that repeats a restore, from any working directory and at any later time. It holds no secret. */
import { resolve } from "node:path";
import { withoutSecrets } from "../../base/index.js";
import { shellWord } from "../../base/os/index.js";
import { parseLocation } from "../../engine/external_storage/index.js";
import type { KeySelection, RestorePoint } from "../../tools/backup/index.js";
import type { RestoreMark } from "./mark.js";

export interface RestoreRequest {
  /** The backup as it was given. */
  readonly from: string;
  readonly keyFile: string | undefined;
  /** `prefixes`: the arguments of --prefix. */
  readonly selection?: (KeySelection & { readonly prefixes: readonly string[] }) | undefined;
  /** Flags of ctl itself. */
  readonly flags: readonly string[];
}

export type RestoreCommand = Omit<RestoreMark, "isAutomatic" | "isDisposable">;

const NEEDS_KEYS = ", with the S3 credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY,";

/** No message shows the query of a URL, so variables stand for the parameters that find the bucket. */
export function sourceOf(from: string): Pick<RestoreCommand, "needs" | "source" | "variables"> {
  const location = parseLocation(from);
  if (location.kind === "local") return { source: resolve(location.path), variables: "", needs: "" };
  const variables = Object.entries({ ENDPOINT_URL_S3: location.endpoint, REGION: location.region })
    .filter(([, value]) => value !== "")
    .map(([name, value]) => `AWS_${name}=${shellWord(withoutSecrets(value))} `);
  return {
    source: from.replace(/\?.*/s, ""),
    variables: variables.join(""),
    needs: location.accessKey === "" ? "" : NEEDS_KEYS,
  };
}

function rangeFlags(selection: RestoreRequest["selection"]): string[] {
  if (selection === undefined) return [];
  const { keys, keyspace, prefixes } = selection;
  // The bounds alone select a single range. Between several ranges, only the prefixes can leave keys out.
  const needed = keys.ranges.length > 1 ? [...new Set(prefixes)].sort() : [];
  const bound = (flag: string, key: Uint8Array): string[] =>
    key.length === 0 ? [] : [flag, `0x${Buffer.from(key).toString("hex")}`];
  return [
    ...(keyspace === "DEFAULT" ? [] : ["--keyspace", keyspace]),
    ...bound("--start", keys.hull.start),
    ...bound("--end", keys.hull.end),
    ...needed.flatMap((prefix) => ["--prefix", prefix]),
  ];
}

/** It names the point in time by its timestamp: the newest one moves on, and so does an age. */
export function restoreCommand(
  { flags, from, keyFile, selection }: RestoreRequest,
  { manifest, source }: RestorePoint,
): RestoreCommand {
  const place = sourceOf(from);
  const [at, range] = [manifest.timestamp, rangeFlags(selection)];
  const key = keyFile === undefined ? [] : ["--key-file", resolve(keyFile)];
  const generation = (source?.generation ?? 1) === 1 ? [] : ["--generation", `${source?.generation}`];
  const words = [...flags, "restore", place.source, "--at", at, ...generation, ...range, ...key];
  const content = [manifest.clusterId, at, ...range].join(" ");
  return { ...place, at, content, words: words.map(shellWord).join(" ") };
}

/** Returns the flags of ctl that choose this RocksDB. */
export function engineFlags(binding: string | undefined, library: string): string[] {
  return [
    ...(binding && binding !== "auto" ? ["--engine-binding", binding] : []),
    ...(library === "" ? [] : ["--engine-library", library]),
  ];
}
