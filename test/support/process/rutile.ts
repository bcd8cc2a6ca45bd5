/** Real `rutile` processes on loopback: started, awaited by their ready file, always ended. */

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { eventually } from "../eventually.js";
import { tmpDir } from "../tmp.js";
import { Subprocess } from "./subprocess.js";

export const MAIN = fileURLToPath(new URL("../../../../app/src/cli/main.js", import.meta.url));

/** What --ready-file holds. */
export interface Ready {
  readonly pd: string | null;
  readonly store: string | null;
  readonly status: string | null;
  readonly listen: string | null;
  readonly data_dir: string;
  readonly engine: string | null;
  readonly key_mode?: string;
  readonly warning?: string;
  readonly not_ready?: string;
  readonly extra_stores?: readonly { readonly name: string; readonly store: string; readonly status: string }[];
  readonly tls?: { readonly ca: string; readonly cert: string; readonly key: string };
}

export interface SpawnOptions {
  /** False for a command that takes no --ready-file; default true. */
  readonly isServer?: boolean;
  readonly env?: Readonly<Record<string, string>>;
  /** A program that runs the command line after it, such as a shell that sets limits. */
  readonly under?: readonly string[];
  readonly cwd?: string;
  readonly nodeFlags?: readonly string[];
  /** The command line of another installation than this build. */
  readonly main?: string;
}

/** One process of the command line. */
export class Rutile extends Subprocess {
  private readonly readyFile: string;

  /** `args` without --ready-file, which a server gets beside them. */
  constructor(args: readonly string[], options: SpawnOptions = {}) {
    const readyFile = join(tmpDir("ready"), "ready.json");
    // Its input closes with the test's process, however that ends: no server outlives its test.
    const own = ["--ready-file", readyFile, "--stop-with-stdin"];
    const all = options.isServer === false ? args : [...args, ...own];
    const line = [
      ...(options.under ?? []),
      process.execPath,
      ...(options.nodeFlags ?? []),
      options.main ?? MAIN,
      ...all,
    ];
    super(line, {
      cwd: options.cwd,
      env: { ...process.env, ...options.env },
      stdio: [options.isServer === false ? "ignore" : "pipe", "pipe", "pipe"],
    });
    this.readyFile = readyFile;
  }

  /**
   * Waits for the ready file; where it does not come, ends the process and rejects with its output.
   */
  async ready(): Promise<Ready> {
    try {
      const ready: Ready = await eventually(`ready file of pid ${this.child.pid}`, () => {
        if (existsSync(this.readyFile)) return JSON.parse(readFileSync(this.readyFile, "utf8"));
        if (this.isOver) throw new Error("ended before ready");
        return undefined;
      });
      // What it printed ahead of that file may still be in the pipes; two turns include a poll.
      await nextTurn();
      await nextTurn();
      return ready;
    } catch (error) {
      await this.kill();
      throw new Error(`${(error as Error).message}: ${this.stderr}`);
    }
  }
}

/** Flags that let any number of `rutile store`, and of `rutile start`, run beside each other. */
export const ANY_STORE_PORTS: readonly string[] = ["--addr", "127.0.0.1:0", "--status-addr", "127.0.0.1:0"];
export const ANY_PORTS: readonly string[] = ["--pd-addr", "127.0.0.1:0", ...ANY_STORE_PORTS];

/** Returns ANY_PORTS without the flags that `given` sets, and then `given`: a command refuses a flag given twice. */
export function anyPortsWith(...given: string[]): string[] {
  return [...ANY_PORTS.filter((_, i) => !given.includes(`${ANY_PORTS[i - (i % 2)]}`)), ...given];
}

/** Runs a command that ends by itself. */
export async function runRutile(
  args: readonly string[],
): Promise<{ code: number | null; stdout: string; stderr: string }> {
  const command = new Rutile(args, { isServer: false });
  const { code } = await command.exited;
  return { code, stdout: command.stdout, stderr: command.stderr };
}
