/** The files of the dashboard, which src/packaging/app.mjs gathers in build/app/page. */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { sep } from "node:path";

const FOLDER = new URL("../../../../app/page/", import.meta.url);

const TYPES: Readonly<Record<string, string>> = {
  js: "text/javascript; charset=utf-8",
  css: "text/css; charset=utf-8",
  html: "text/html; charset=utf-8",
  svg: "image/svg+xml",
};

export interface PageFile {
  readonly type: string;
  readonly body: Buffer;
  readonly etag: string;
}

function fileOf(name: string): (readonly [string, PageFile])[] {
  const type = TYPES[name.slice(name.lastIndexOf(".") + 1)];
  if (type === undefined) return [];
  const body = readFileSync(new URL(name, FOLDER));
  const etag = `"${createHash("sha256").update(body).digest("base64url").slice(0, 16)}"`;
  return [[name.replaceAll(sep, "/"), { type, body, etag }]];
}

/** Returns all files by name. */
export function readPageFiles(): ReadonlyMap<string, PageFile> {
  return new Map(readdirSync(FOLDER, { encoding: "utf8", recursive: true }).flatMap(fileOf));
}
