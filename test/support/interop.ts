/** Runs a check program of test/interop, which prints "PASS name" or "FAIL name: reason" lines. */
import { execFile, execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { CACHE, cached, cacheFolderOf } from "./cache.js";
import { Subprocess } from "./process/subprocess.js";
import { hasProgram } from "./requires.js";

export const ROOT = fileURLToPath(new URL("../../../../", import.meta.url));

/** Without inlining Go compiles a quarter faster. Benches need it, so it is on unless this says so. */
const INLINE = process.env.RUTILE_GO_INLINE === "off" ? " -l" : "";
/** Nobody debugs these programs, and the compiler may take more memory: a first build is minutes shorter. */
const QUICK_GO = {
  GOFLAGS: `-buildvcs=false '-gcflags=all=-dwarf=false -c=1${INLINE}' -ldflags=-w`,
  GOGC: "600",
};

const SOURCE_FILE = /\.(go|mod|sum|rs|toml|xml)$/;
const VERSION_FLAGS = { go: "version", cargo: "--version", mvn: "--version" };

/** A build that runs in `folder` of test/interop. OUT in its arguments stands for the folder of its results. */
interface Recipe {
  readonly name: string;
  readonly folder: string;
  readonly tool: keyof typeof VERSION_FLAGS;
  readonly args: readonly string[];
}

function inputsOf({ folder, tool, args }: Recipe): string[] {
  const cwd = join(ROOT, "test/interop", folder);
  const sources = readdirSync(cwd, { recursive: true, encoding: "utf8" })
    .filter((path) => SOURCE_FILE.test(path))
    .sort()
    .flatMap((path) => [path, readFileSync(join(cwd, path), "utf8")]);
  const version = execFileSync(tool, [VERSION_FLAGS[tool]], { encoding: "utf8" });
  return [version, tool === "go" ? QUICK_GO.GOFLAGS : "", ...args, ...sources];
}

/** Returns the folder of its results; rejects with the tool's output. One build of a folder runs at a time. */
function build(recipe: Recipe): Promise<string> {
  const { name, folder, tool, args } = recipe;
  return cached(name, inputsOf(recipe), (out) => {
    const line = [join(CACHE, `.${basename(folder)}`), tool, ...args.map((arg) => arg.replace("OUT", out))];
    const cwd = join(ROOT, "test/interop", folder);
    return promisify(execFile)("flock", line, { cwd, env: { ...process.env, ...QUICK_GO } });
  });
}

function goRecipe(name: string, folder: string, ...args: string[]): Recipe {
  return { name, folder, tool: "go", args: ["build", "-o", `OUT/${name}`, ...args] };
}

async function buildProgram(recipe: Recipe): Promise<string> {
  return join(await build(recipe), recipe.name);
}

/** A line of the Go client. */
export type GoClient = "current" | "tidb-8.5";

/**
 * What a program of test/interop/go checks: raw keys, transactions, what SQL nodes ask of PD, a new
 * leader of PD, etcd's own client, or histories under faults. "calls" is the client of bench/failover.
 */
export type GoChecks = "calls" | "etcd" | "failover" | "history" | "pd" | "raw" | "txn";

/** Builds checks unless they are up to date; returns the path. */
export function buildGo(client: GoClient, checks: GoChecks): Promise<string> {
  const line = client === "current" ? [] : ["-modfile=tidb85.mod", "-tags", "tidb85"];
  const path = checks === "raw" ? "." : `./${checks}`;
  return buildProgram(goRecipe(`client_go_${checks}_${client}`, "go", ...line, path));
}

/** Builds etcd 3.6 from its Go module; returns the path. */
export function buildEtcd(): Promise<string> {
  return buildProgram(goRecipe("etcd_3_6", "etcd", "."));
}

/** Old libraries of TiDB link to private names of Go's runtime, which newer versions of Go protect. */
const OLD_LINKING = "-ldflags=-w -checklinkname=0";

/** Builds the program that evaluates expressions as TiDB does; returns the path. */
export function buildExpressions(): Promise<string> {
  const args = ["-modfile=expressions.mod", OLD_LINKING, "./expressions"];
  return buildProgram(goRecipe("expressions", "go", ...args));
}

/** Builds the load generator of bench/client; returns the path. */
export function buildYcsb(): Promise<string> {
  return buildProgram(goRecipe("ycsb", "../../bench/client/ycsb", "."));
}

/** Builds the checks with SeaweedFS's filer store, unless they are up to date; returns the path. */
export function buildFiler(): Promise<string> {
  return buildProgram(goRecipe("filer", "../applications/filer", "-tags", "tikv", "."));
}

/** Builds the checks with the Rust client, unless they are up to date; returns the path. */
export async function buildRust(): Promise<string> {
  const args = ["build", "--quiet", "--target-dir", "OUT"];
  const out = await build({ name: "client_rust", folder: "rust", tool: "cargo", args });
  return join(out, "debug/rutile-interop");
}

/** The registry has no newer release that can be built from there alone: this one came before 5.1. */
const TIDB = goRecipe("tidb-server", "tidb", OLD_LINKING, "github.com/pingcap/tidb/tidb-server");

/** Builds an unmodified TiDB, unless it is up to date; returns the path. The first build takes minutes. */
export function buildTidb(): Promise<string> {
  return buildProgram(TIDB);
}

export function isTidbBuilt(): boolean {
  return hasProgram("go") && existsSync(cacheFolderOf(TIDB.name, inputsOf(TIDB)));
}

/** As `buildTidb`, for a program of the release of BR that this TiDB contains. */
export function buildBrTool(name: "br" | "tidb-lightning"): Promise<string> {
  return buildProgram(goRecipe(name, "tidb", OLD_LINKING, `github.com/pingcap/br/cmd/${name}`));
}

/** Returns whether Java can run a source file, which takes a JDK, and Maven can fetch its libraries. */
export function hasJava(): boolean {
  return hasProgram("javac") && hasProgram("mvn");
}

/** Fetches tikv-client-java into Maven's cache, unless it is there; returns its class path. */
export async function fetchJavaClient(): Promise<string> {
  const goal = "org.apache.maven.plugins:maven-dependency-plugin:3.6.1:build-classpath";
  const args = ["--batch-mode", "--quiet", goal, "-Dmdep.outputFile=OUT/class_path"];
  const recipe: Recipe = { name: "client_java", folder: "java", tool: "mvn", args };
  const out = await build(recipe);
  const read = (): string => readFileSync(join(out, "class_path"), "utf8");
  // Maven's cache may have been emptied since.
  if (!read().split(":").every(existsSync)) {
    rmSync(out, { recursive: true });
    await build(recipe);
  }
  return read();
}

export interface CheckResult {
  readonly passed: readonly string[];
  readonly failed: readonly string[];
}

/**
 * Resolves with the named checks when the program has ended; one that dies without a FAIL line
 * counts as a failed check.
 */
export async function verdictOf(program: Subprocess): Promise<CheckResult> {
  const { code } = await program.exited;
  const lines = program.stdout.split("\n");
  const after = (word: string) => lines.filter((line) => line.startsWith(word)).map((line) => line.slice(word.length));
  const [passed, failed] = [after("PASS "), after("FAIL ")];
  if (code !== 0 && failed.length === 0) failed.push(`exit ${code}: ${program.stderr.slice(-2000)}`);
  return { passed, failed };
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
    const checks = new Subprocess([program, ...args]);
    checks.onLine = (line) => {
      if (line !== "WAIT") return;
      onWait?.().then(
        () => checks.child.stdin?.write("\n"),
        (error: unknown) => {
          reject(error);
          void checks.kill();
        },
      );
    };
    verdictOf(checks).then(resolve, reject);
  });
}
