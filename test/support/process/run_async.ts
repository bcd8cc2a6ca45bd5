/** Runs a program while this process goes on serving it. */
import { execFile } from "node:child_process";

export interface Ran {
  /** -1 when it was ended by a signal or could not be started. */
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

const TIMEOUT_MS = 60_000;

/** Resolves when the program has ended; it is killed after `timeoutMs`. */
export function runAsync(
  program: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv = process.env,
  timeoutMs = TIMEOUT_MS,
): Promise<Ran> {
  return new Promise((resolve) => {
    execFile(program, args, { env, timeout: timeoutMs }, (error, stdout, stderr) => {
      const code = error === null ? 0 : typeof error.code === "number" ? error.code : -1;
      resolve({ code, stdout, stderr });
    });
  });
}
