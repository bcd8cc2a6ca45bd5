/** The places of backups as people write them, in BR's syntax. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { isUnexpanded, namesSecret, nearestName, UNEXPANDED_TEXT } from "../../base/index.js";
import { notAllowed } from "./errors.js";
import type { S3Location, StorageLocation } from "./types.js";

const SCHEME = /^([a-z][a-z0-9+.-]+):\/\/(.*)$/is;

/** BR's parameters of an S3 URL. */
const PARAMETERS = {
  endpoint: "endpoint",
  region: "region",
  "access-key": "accessKey",
  "secret-access-key": "secretAccessKey",
  "session-token": "sessionToken",
  "storage-class": "storageClass",
  acl: "acl",
  sse: "sse",
  "sse-kms-key-id": "sseKmsKeyId",
} as const;
const PATH_STYLE = "force-path-style";
const NAMES = [...Object.keys(PARAMETERS), PATH_STYLE];
/** A parameter where none belongs. After a slash it is a folder, such as "region=eu". */
const STRAY_PARAMETER = new RegExp(`[?&;#\\s](?:${NAMES.join("|")})=`, "i");
/** Such as "s3:/b", "s3:b", "s3//b", " s3://b" and "gcs:/b". One letter before a colon is a drive. */
const BROKEN_SCHEME = /^[\s"']*(?:s3(?:[:;]|\/\/)|[a-z0-9]{2,}:[/\\])/i;
const FORM = "s3://BUCKET/PREFIX with parameters such as ?NAME=VALUE&NAME=VALUE";

/** Such as "me@host:b", "nas.local:/b" and rclone's "remote:b". A colon before a digit may be in a time of day. */
const OTHER_HOST = /^(?:[\w.-]+@(?:[a-z][\w.-]*|[\d.]+|\[[\w:]+\]):|[\w.-]{2,}:(?!\d))/i;

/**
 * Throws if a path was meant as another place: its folder would not be where people look for their backup, and
 * a mistyped URL could show a secret. A folder that has such a name is taken.
 */
export function checkIsPath(path: string): void {
  const mistyped = `the directory name looks like a mistyped URL; choose another name, or write ${FORM}`;
  if (STRAY_PARAMETER.test(path) || namesSecret(path)) throw notAllowed(mistyped);
  if (isUnexpanded(path, existsSync)) throw notAllowed(UNEXPANDED_TEXT);
  const literal = 'for a directory with that name, prefix it with "./"';
  const refusals = [
    [BROKEN_SCHEME, mistyped],
    [
      OTHER_HOST,
      "the path looks like HOST:PATH, but other hosts can be reached only " +
        `through s3://… or a mounted directory; ${literal}`,
    ],
  ] as const;
  const refusal = refusals.find(([pattern]) => pattern.test(path));
  if (refusal !== undefined && !existsSync(path)) throw notAllowed(refusal[1]);
}

/** A text that is no valid escape stands for itself. A plus stays a plus: secret keys have them. */
export function unescaped(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function parseS3(rest: string): S3Location {
  const [, bucket = "", prefix = "", query = ""] = /^([^/?]*)([^?]*)\??(.*)$/s.exec(rest) ?? [];
  if (STRAY_PARAMETER.test(prefix)) {
    throw notAllowed(`the S3 URL has a parameter before its "?"; write ${FORM}`);
  }
  const { env } = process;
  const location: { -readonly [F in keyof S3Location]: S3Location[F] } = {
    kind: "s3",
    endpoint: env.AWS_ENDPOINT_URL_S3 || (env.AWS_ENDPOINT_URL ?? ""),
    region: env.AWS_REGION || (env.AWS_DEFAULT_REGION ?? ""),
    bucket,
    prefix: unescaped(prefix),
    forcePathStyle: true,
    ...{ accessKey: "", secretAccessKey: "", sessionToken: "" },
    ...{ storageClass: "", acl: "", sse: "", sseKmsKeyId: "" },
  };
  for (const parameter of query.split("&").filter((text) => text !== "")) {
    const [given = "", ...value] = parameter.split("=");
    const [name, text] = [given.toLowerCase().replaceAll("_", "-"), unescaped(value.join("="))];
    if (STRAY_PARAMETER.test(parameter)) {
      throw notAllowed(`the S3 URL lacks an "&" between two parameters; write ${FORM}`);
    }
    if (name === PATH_STYLE) location.forcePathStyle = !/^(false|0)$/i.test(text);
    else if (Object.hasOwn(PARAMETERS, name)) {
      location[PARAMETERS[name as keyof typeof PARAMETERS]] = text;
    } else {
      // The name is not shown: after a typing error it may be a part of a secret.
      const meant = nearestName(name, NAMES);
      const hint = meant === undefined ? `it takes ${NAMES.join(", ")}` : `did you mean ${meant}?`;
      throw notAllowed(`the S3 URL has an unknown parameter; ${hint}`);
    }
  }
  return location;
}

/** Reads a path, local://PATH or s3://BUCKET/PREFIX?PARAMETERS. Throws for anything else. */
export function parseLocation(text: string): Exclude<StorageLocation, { kind: "noop" }> {
  const [, scheme, rest = ""] = SCHEME.exec(text) ?? [];
  if (scheme === undefined || /^(local|file)$/i.test(scheme)) {
    const path = scheme === undefined ? text : unescaped(rest);
    checkIsPath(path);
    return { kind: "local", path };
  }
  if (/^s3$/i.test(scheme)) return parseS3(rest);
  throw notAllowed(`${scheme}:// is not supported; specify a directory, local://… or s3://…`);
}

/** Returns a path or URL that names the same place whatever the working directory and the environment are. */
export function withoutCredentials(location: ReturnType<typeof parseLocation>): string {
  if (location.kind === "local") return resolve(location.path);
  const endpoint = location.endpoint.replace(/^([a-z]+:\/\/)?[^/]*@/i, "$1");
  const shown = { ...location, endpoint };
  // An empty endpoint is written too, or that of the environment would replace it.
  const query = Object.entries(PARAMETERS)
    .filter(([name, field]) => !namesSecret(`${name}=`) && (shown[field] !== "" || field === "endpoint"))
    .map(([name, field]) => `${name}=${encodeURIComponent(shown[field])}`);
  const prefix = location.prefix.split("/").map(encodeURIComponent).join("/");
  return `s3://${location.bucket}${prefix}?${query.join("&")}&${PATH_STYLE}=${location.forcePathStyle}`;
}
