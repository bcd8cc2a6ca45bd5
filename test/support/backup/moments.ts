/** What tests of continuous backups share: commands that must succeed or fail, and restores to compare. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { type Client, type OpenOptions, open } from "../../../src/open/index.js";
import { runCtl } from "../client/ctl.js";
import { eventually } from "../eventually.js";
import { SMALL } from "../open/owner.js";
import { tmpDir } from "../tmp.js";

export type Config = NonNullable<OpenOptions["config"]>;

export interface Span {
  readonly first: bigint;
  readonly last: bigint;
  readonly bases: number;
  readonly generation: number;
  readonly isBranch: boolean;
}

/** Returns the configuration of a program with a continuous backup at a short interval. */
export function backedUp(target: string, more: Config = {}): Config {
  // Tests count the warnings, and a busy machine must add none.
  const quiet = { ...SMALL, "slow-log-threshold": "1d" };
  return { ...quiet, "backup.continuous": target, "backup.interval": "200ms", ...more };
}

/** Returns what the command prints, on both channels. */
export async function done(...args: string[]): Promise<string> {
  const { code, error, out } = await runCtl(...args);
  assert.is(code, 0, `${args.join(" ")}: ${error}`);
  return `${out}\n${error}`;
}

export async function refused(...args: string[]): Promise<string> {
  const { code, error, out } = await runCtl(...args);
  assert.is(code, 1, `${args.join(" ")}: ${out} ${error}`);
  return error;
}

/** Returns the moments that `backup status` shows; none if it fails. */
export async function spansOf(target: string, ...flags: string[]): Promise<Span[]> {
  const { out } = await runCtl("--json", "backup", "status", target, ...flags);
  const rows: {
    bases: number;
    branch: boolean;
    from_timestamp: string;
    generation: number;
    to_timestamp: string;
  }[] = JSON.parse(out || "[]");
  return rows.map((row) => ({
    first: BigInt(row.from_timestamp),
    last: BigInt(row.to_timestamp),
    bases: row.bases,
    generation: row.generation,
    isBranch: row.branch,
  }));
}

/** Resolves with the first moment of the newest span, once that has gone on beyond `ts`. */
export async function reaches(target: string, ts = 0n, ...flags: string[]): Promise<bigint> {
  const { first } = await eventually(`the backup reaches ${ts}`, async () => {
    await new Promise((resolve) => setTimeout(resolve, 100));
    const span = (await spansOf(target, ...flags)).at(-1);
    return span !== undefined && span.last > span.first && span.last >= ts && span;
  });
  return first;
}

/** Runs `work` with a client of a new directory, into which `restore` has written with these arguments. */
export async function withRestored<T>(
  args: readonly string[],
  work: (db: Client, said: string) => Promise<T>,
): Promise<T> {
  const folder = tmpDir("restored");
  const dir = join(folder, "data");
  const said = await done("--data-dir", dir, "restore", ...args);
  const db = await open(dir, { config: SMALL });
  try {
    return await work(db, said);
  } finally {
    await db.close();
    rmSync(folder, { recursive: true });
  }
}

/** Returns all pairs as "key=value". */
export async function pairsOf(db: Client): Promise<string[]> {
  return (await db.text.scan().toArray()).map(({ key, value }) => `${key}=${value}`);
}

export function restored(...args: string[]): Promise<string[]> {
  return withRestored(args, pairsOf);
}
