/**
 * Current releases of TiDB's tools and of TiKV's PD. No script builds them: environment variables give their paths.
 *
 * The tests of BR, TiCDC, Dumpling and Lightning also need RUTILE_TIDB_SERVER, and Lightning's test needs Dumpling.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../eventually.js";
import { type Ran, runAsync } from "../process/run_async.js";
import { Subprocess } from "../process/subprocess.js";
import { requires } from "../requires.js";

/** A store would take RUTILE_PD_SERVER for a misspelt setting of its section `pd`, and warn. */
const VARIABLES = {
  br: "RUTILE_BR",
  cdc: "RUTILE_CDC",
  dumpling: "RUTILE_DUMPLING",
  "pd-ctl": "RUTILE_TIKV_PD_CTL",
  "pd-server": "RUTILE_TIKV_PD_SERVER",
  "tidb-lightning": "RUTILE_TIDB_LIGHTNING",
  "tidb-server": "RUTILE_TIDB_SERVER",
} as const;

export type Program = keyof typeof VARIABLES;

/** Without this, the AWS SDK asks the machine's metadata service for credentials. */
export const TOOL_ENVIRONMENT = { ...process.env, AWS_EC2_METADATA_DISABLED: "true" };
/** A program has no deadline but the runner's. */
export const NO_TIMEOUT = 0;
const LOG_SHOWN_BYTES = 4000;
const POLL_MS = 500;

export function givenPath(program: Program): string | undefined {
  return process.env[VARIABLES[program]] || undefined;
}

/** Returns whether all these programs are given; names each one that is not. */
export function programsGiven(...programs: Program[]): boolean {
  const isGiven = (program: Program): boolean =>
    requires(`${program} in ${VARIABLES[program]}`, () => givenPath(program) !== undefined, { isOptional: true });
  return programs.map(isGiven).every(Boolean);
}

function pathOf(program: Program): string {
  const path = givenPath(program);
  if (path === undefined) throw new Error(`${VARIABLES[program]} is not set`);
  return path;
}

export function tryProgram(program: Program, ...args: string[]): Promise<Ran> {
  // pd-ctl reads further arguments from a pipe, and would wait for the end of its input.
  return runAsync("sh", ["-c", 'exec "$@" </dev/null', "sh", pathOf(program), ...args], TOOL_ENVIRONMENT, NO_TIMEOUT);
}

/** Returns what a program prints. If it fails, the error has the end of its output. */
export async function runProgram(program: Program, ...args: string[]): Promise<string> {
  const { code, stderr, stdout } = await tryProgram(program, ...args);
  if (code !== 0) throw new Error(`${program} ${args.join(" ")}: ${(stdout + stderr).slice(-LOG_SHOWN_BYTES)}`);
  return stdout;
}

/** As `eventually`, for a condition that is too costly to check all the time. */
export function slowly(what: string, condition: () => Promise<boolean>): Promise<true> {
  return eventually(what, async () => (await condition()) || sleep(POLL_MS, false));
}

/** Runs `work` once a server answers at `readyUrl`, and kills the server. A failure prints the end of its log. */
export async function withServer<T>(
  program: Program,
  args: readonly string[],
  readyUrl: string,
  work: () => Promise<T>,
): Promise<T> {
  const server = new Subprocess([pathOf(program), ...args], {
    env: TOOL_ENVIRONMENT,
    stdio: ["ignore", "pipe", "pipe"],
  });
  try {
    await slowly(`${program} answers`, async () => {
      if (server.isOver) throw new Error(`${program} ended with ${await server.ended}`);
      return (await fetch(readyUrl).catch(() => undefined))?.ok === true;
    });
    return await work();
  } catch (error) {
    const ends = [server.stdout, server.stderr].map((log) => log.slice(-LOG_SHOWN_BYTES));
    console.error(`the log of ${program} ends with:\n${ends.join("")}`);
    throw error;
  } finally {
    await server.kill();
  }
}
