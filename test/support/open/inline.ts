/** Runs a few lines as a program of their own, for tests that change or measure a whole process. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";

const OPEN = new URL("../../../../app/src/open/index.js", import.meta.url);

const PRELUDE = `import assert from "node:assert/strict";
import { once } from "node:events";
import crypto from "node:crypto";
import fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { open } from "${OPEN}";
`;

export interface InlineOptions {
  readonly env?: Readonly<Record<string, string>>;
  readonly openFilesMax?: number;
}

/** Returns a module in which `code` finds `open`, and `values` as constants. */
export function inlineText(code: string, values: Readonly<Record<string, unknown>>): string {
  return `${PRELUDE}const { ${Object.keys(values)} } = ${JSON.stringify(values)};\n${code}`;
}

/** Returns what it has printed; rejects if it fails. */
export async function runInline(
  code: string,
  values: Readonly<Record<string, unknown>>,
  { env, openFilesMax }: InlineOptions = {},
): Promise<string> {
  const limit = openFilesMax === undefined ? "" : `ulimit -n ${openFilesMax}; `;
  const node = [process.execPath, "--input-type=module", "-e", inlineText(code, values)];
  const line = ["-c", `${limit}exec "$@"`, "sh", ...node];
  return (await promisify(execFile)("sh", line, { env: { ...process.env, ...env } })).stdout;
}
