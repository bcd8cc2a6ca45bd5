/** Runs a check program of test/interop, which prints "PASS name" or "FAIL name: reason" lines. */
import { type ChildProcessWithoutNullStreams, execFile, spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { hasProgram } from "./requires.js";

export const ROOT = fileURLToPath(new URL("../../../../", import.meta.url));

export const BINARIES = join(ROOT, "build/interop");

/** Without inlining Go compiles a quarter faster. Benches need it, so it is on unless this says so. */
const INLINE = process.env.RUTILE_GO_INLINE === "off" ? " -l" : "";
/** Nobody debugs these programs, and the compiler may take more memory: a first build is minutes shorter. */
const QUICK_GO = {
  GOFLAGS: `-buildvcs=false '-gcflags=all=-dwarf=false -c=1${INLINE}' -ldflags=-w`,
  GOGC: "600",
};

/** Runs a build in `folder` of test/interop, one at a time; rejects with its output when it fails. */
async function build(folder: string, command: string, args: readonly string[]): Promise<void> {
  mkdirSync(BINARIES, { recursive: true });
  await promisify(execFile)("flock", [join(BINARIES, `.${basename(folder)}`), command, ...args], {
    cwd: join(ROOT, "test/interop", folder),
    env: { ...process.env, ...QUICK_GO },
  });
}

/** A line of the Go client. */
export type GoClient = "current" | "tidb-8.5";

/**
 * What a program of test/interop/go checks: raw keys, transactions, what SQL nodes ask of PD, a new
 * leader of PD, etcd's own client, or histories under faults. "calls" is the client of bench/failover.
 */
export type GoChecks = "calls" | "etcd" | "failover" | "history" | "pd" | "raw" | "txn";

/** Builds checks unless they are up to date; returns the path. */
export async function buildGo(client: GoClient, checks: GoChecks): Promise<string> {
  const program = join(BINARIES, `client_go_${checks}_${client}`);
  const line = client === "current" ? [] : ["-modfile=tidb85.mod", "-tags", "tidb85"];
  await build("go", "go", [
    "build",
    ...line,
    "-o",
    program,
    checks === "raw" ? "." : `./${checks}`,
  ]);
  return program;
}

/** Builds etcd 3.6 from its Go module; returns the path. */
export async function buildEtcd(): Promise<string> {
  const program = join(BINARIES, "etcd_3_6");
  await build("etcd", "go", ["build", "-o", program, "."]);
  return program;
}

/** Builds the program that evaluates expressions as TiDB does; returns the path. */
export async function buildExpressions(): Promise<string> {
  const program = join(BINARIES, "expressions");
  // An old dependency reads private names of Go's runtime.
  const old = ["-modfile=expressions.mod", "-ldflags=-w -checklinkname=0"];
  await build("go", "go", ["build", ...old, "-o", program, "./expressions"]);
  return program;
}

/** Builds the load generator of bench/client; returns the path. */
export async function buildYcsb(): Promise<string> {
  const program = join(BINARIES, "ycsb");
  await build("../../bench/client/ycsb", "go", ["build", "-o", program, "."]);
  return program;
}

/** Builds the checks with SeaweedFS's filer store, unless they are up to date; returns the path. */
export async function buildFiler(): Promise<string> {
  const program = join(BINARIES, "filer");
  await build("../applications/filer", "go", ["build", "-tags", "tikv", "-o", program, "."]);
  return program;
}

/** Builds the checks with the Rust client, unless they are up to date; returns the path. */
export async function buildRust(): Promise<string> {
  const target = join(BINARIES, "rust");
  await build("rust", "cargo", ["build", "--quiet", "--target-dir", target]);
  return join(target, "debug/rutile-interop");
}

async function buildOfTidb(path: string): Promise<string> {
  const program = join(BINARIES, basename(path));
  // A library of it links to a function of Go's that newer Go versions protect.
  await build("tidb", "go", ["build", "-ldflags=-w -checklinkname=0", "-o", program, path]);
  return program;
}

/**
 * Builds an unmodified TiDB, unless it is up to date; returns the path. The first build takes minutes.
 * The registry has no newer release that can be built from there alone: this one came before 5.1.
 */
export function buildTidb(): Promise<string> {
  return buildOfTidb("github.com/pingcap/tidb/tidb-server");
}

/** As `buildTidb`, for a program of the release of BR that this TiDB contains. */
export function buildBrTool(name: "br" | "tidb-lightning"): Promise<string> {
  return buildOfTidb(`github.com/pingcap/br/cmd/${name}`);
}

/** Returns whether Java can run a source file, which takes a JDK, and Maven can fetch its libraries. */
export function hasJava(): boolean {
  return hasProgram("javac") && hasProgram("mvn");
}

/** Fetches tikv-client-java into Maven's cache, unless it is there; returns its class path. */
export async function fetchJavaClient(): Promise<string> {
  const file = join(BINARIES, "java_class_path");
  const changedMs = statSync(join(ROOT, "test/interop/java/pom.xml")).mtimeMs;
  const known =
    existsSync(file) && statSync(file).mtimeMs > changedMs ? readFileSync(file, "utf8") : "";
  if (known.split(":").every((jar) => existsSync(jar))) return known;
  rmSync(file, { force: true });
  const goal = "org.apache.maven.plugins:maven-dependency-plugin:3.6.1:build-classpath";
  await build("java", "mvn", ["--batch-mode", "--quiet", goal, `-Dmdep.outputFile=${file}`]);
  return readFileSync(file, "utf8");
}

export interface CheckResult {
  readonly passed: readonly string[];
  readonly failed: readonly string[];
}

/**
 * Resolves with the named checks when the program has ended; one that dies without a FAIL line
 * counts as a failed check. `onLine` sees each line of its output.
 */
export function verdictOf(
  child: ChildProcessWithoutNullStreams,
  onLine: (line: string) => void,
): Promise<CheckResult> {
  const passed: string[] = [];
  const failed: string[] = [];
  let errors = "";
  createInterface({ input: child.stdout }).on("line", (line) => {
    if (line.startsWith("PASS ")) passed.push(line.slice("PASS ".length));
    if (line.startsWith("FAIL ")) failed.push(line.slice("FAIL ".length));
    onLine(line);
  });
  child.stderr.on("data", (chunk: Buffer) => {
    errors = (errors + chunk.toString()).slice(-2000);
  });
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("close", (code) => {
      if (code !== 0 && failed.length === 0) failed.push(`exit ${code}: ${errors}`);
      resolve({ passed, failed });
    });
  });
}

/**
 * Runs a program of checks. One that prints the line WAIT gets an empty line of input once `onWait`
 * resolved.
 */
export function runChecks(
  program: string,
  args: readonly string[],
  onWait?: () => Promise<void>,
): Promise<CheckResult> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args);
    const onLine = (line: string): void => {
      if (line !== "WAIT") return;
      onWait?.().then(
        () => child.stdin.write("\n"),
        (error: unknown) => {
          reject(error);
          child.kill("SIGKILL");
        },
      );
    };
    verdictOf(child, onLine).then(resolve, reject);
  });
}
