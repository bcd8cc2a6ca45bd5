/** Starts child.ts, alone or under a tracer, and collects its lines. */
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import type { EngineBinding } from "../../../src/engine/index.js";
import { Subprocess } from "../process/subprocess.js";

const PROGRAM = join(dirname(fileURLToPath(import.meta.url)), "child.js");

/** Starts a child; `before` is a command that runs it, such as strace with its options. */
export function startEngine(
  binding: EngineBinding,
  args: readonly string[],
  before: readonly string[] = [],
): Subprocess {
  return new Subprocess([...before, process.execPath, PROGRAM, ...args], {
    env: { ...process.env, RUTILE_ENGINE: binding },
  });
}

/** Runs a child to its end and returns its last line parsed as JSON. Rejects when it fails. */
export async function engineOutcome(
  binding: EngineBinding,
  args: readonly string[],
  before: readonly string[] = [],
): Promise<Readonly<Record<string, string | undefined>>> {
  const run = startEngine(binding, args, before);
  const { code, signal } = await run.exited;
  if (code !== 0) throw new Error(`${args[0]} ended with ${code ?? signal}: ${run.stderr}`);
  return JSON.parse(run.lines.at(-1) ?? "{}") as Record<string, string | undefined>;
}
