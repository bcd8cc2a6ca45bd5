/** Runs a job as a process, counts its cases and measures it. It ends with all that it has started. */
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { stripVTControlCharacters } from "node:util";
import { reapedSeconds, secondsBySession } from "./cpu.js";
import type { Job } from "./jobs.js";
import { nameOf } from "./runs.js";
import { injectStalls } from "./stalls.js";
import { type Cost, limitMsOf, sumOf } from "./times.js";

/** `eventually` gives up this long before a run is ended, and says what it waited for. */
const LAST_WORDS_MS = 5000;
const SAMPLE_MS = 1000;

export interface ExecuteOptions {
  /** Runs only the cases with this in their title. */
  readonly title: string | undefined;
  /** The longest stall that is injected; 0 = none. */
  readonly stallMaxMs: number;
}

export interface Outcome {
  readonly job: Job;
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  readonly cost: Cost;
  readonly output: string;
}

/**
 * The jobs under way, each the leader of a session and a process group, with the CPU time of its last
 * sample. The samples see the servers that a test kills as it exits, for which nobody waits.
 */
const sampledCpu = new Map<number, number>();
let reapedBefore = 0;

setInterval(() => {
  const sessions = secondsBySession();
  for (const [pid, cpu] of sampledCpu) sampledCpu.set(pid, Math.max(cpu, sessions.get(pid) ?? 0));
}, SAMPLE_MS).unref();

/** Returns the CPU time of the children that have ended since the last call. */
function takeReaped(): number {
  const before = reapedBefore;
  reapedBefore = reapedSeconds();
  return reapedBefore - before;
}

/** Ends a job and whatever it has left behind. */
function endGroup(pid: number): void {
  if (!sampledCpu.delete(pid)) return;
  try {
    process.kill(-pid, "SIGKILL");
  } catch {
    // Nobody is left.
  }
}

export function endAll(): void {
  for (const pid of sampledCpu.keys()) endGroup(pid);
}

function countOf(output: string, label: string): number {
  const plain = stripVTControlCharacters(output);
  return Number(new RegExp(`^\\s*${label}:?\\s+(\\d+)`, "m").exec(plain)?.[1] ?? 0);
}

function start(job: Job, timeoutMs: number, { title }: ExecuteOptions) {
  const [{ file, variant }] = job;
  // The shell of a user who runs a cluster may have these two.
  const env: NodeJS.ProcessEnv = {
    ...process.env,
    RUTILE_SECRET: undefined,
    RUTILE_INSECURE: undefined,
    FORCE_COLOR: "0",
  };
  if (variant !== undefined) env[variant.variable] = variant.value;
  env.RUTILE_TEST_LIMIT_MS = String(timeoutMs - LAST_WORDS_MS);
  if (title !== undefined) env.RUTILE_TEST_TITLE = title;
  // With it, every start of Node parses all certificates, which takes longer than many a test.
  if (!file.tags.has("registry")) env.NODE_EXTRA_CA_CERTS = undefined;
  const urlOf = (path: string): URL => new URL(`../${path}.js`, import.meta.url);
  const preloads = ["runner/preload", "runner/bundled_threads"];
  const programs = [...(job.length > 1 ? ["runner/together"] : []), ...job.map((run) => run.file.path)];
  const line = [
    ...preloads.flatMap((path) => ["--import", urlOf(path).href]),
    ...programs.map((path) => fileURLToPath(urlOf(path))),
  ];
  return spawn(process.execPath, line, { env, stdio: ["ignore", "pipe", "pipe"], detached: true });
}

export function execute(job: Job, options: ExecuteOptions): Promise<Outcome> {
  const startMs = performance.now();
  const timeoutMs = Math.min(2, job.length) * Math.max(...job.map(limitMsOf));
  // Other children of the runner, such as builds, count for no job.
  if (sampledCpu.size === 0) takeReaped();
  const child = start(job, timeoutMs, options);
  const { pid } = child;
  if (pid === undefined) return new Promise((_, reject) => child.on("error", reject));
  sampledCpu.set(pid, 0);
  if (options.stallMaxMs > 0) child.on("exit", injectStalls(pid, options.stallMaxMs));
  let [output, cpu] = ["", 0];
  child.stdout.setEncoding("utf8").on("data", (chunk: string) => {
    output += chunk;
    // A case that has failed may leave a server running, which would hold the run until its limit.
    if (chunk.includes("Duration:") && countOf(output, "Passed") < countOf(output, "Total"))
      setTimeout(() => endGroup(pid), LAST_WORDS_MS).unref();
  });
  child.stderr.setEncoding("utf8").on("data", (chunk: string) => {
    output += chunk;
  });
  const timer = setTimeout(() => {
    output += `\ntimed out after ${timeoutMs / 1000} s\n`;
    endGroup(pid);
  }, timeoutMs);
  child.on("exit", () => {
    cpu = Math.max(takeReaped(), sampledCpu.get(pid) ?? 0);
    // Its pipes close when nobody of its group is left.
    endGroup(pid);
  });
  return new Promise((resolve) => {
    child.on("close", (code, signal) => {
      clearTimeout(timer);
      if (signal !== null) output += `\nended by ${signal}\n`;
      const cost = { wall: (performance.now() - startMs) / 1000, cpu };
      resolve({ job, cost, ...verdictOf(output, code, options) });
    });
  });
}

function verdictOf(output: string, code: number | null, { title }: ExecuteOptions) {
  const [passed, skipped] = [countOf(output, "Passed"), countOf(output, "Skipped")];
  const failed = countOf(output, "Total") - passed || Number(code !== 0);
  if (skipped > 0 && process.env.RUTILE_REQUIRE_ALL === "1" && !output.includes("SKIP needs "))
    return { passed, skipped: 0, failed: failed + skipped, output: `${output}\nskip only through requires()\n` };
  if (passed + skipped + failed > 0 || title !== undefined) return { passed, skipped, failed, output };
  const hint = "no test ran; does the file end in .run()?";
  return { passed, skipped, failed: 1, output: `${output}\n${hint}\n` };
}

/** Divides the cost of a job that has passed among its runs, by what together.ts has printed. */
export function costsOf({ job, cost, output }: Outcome): [name: string, cost: Cost][] {
  const lines = [...output.matchAll(/^COST (\S+) (\S+)$/gm)];
  const parts = lines.map(([, wall, cpu]) => ({ wall: Number(wall), cpu: Number(cpu) }));
  const sum = sumOf(parts);
  return job.map((run, at) => {
    const part = parts[at];
    const share = (key: keyof Cost): number => cost[key] * (part ? part[key] / sum[key] : 1);
    return [nameOf(run), { wall: share("wall"), cpu: share("cpu") }];
  });
}
