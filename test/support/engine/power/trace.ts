/** Runs a program under strace, and returns what it did to files and what it printed, in order. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";

export type Step =
  | { readonly kind: "open"; readonly path: string; readonly fd: number; readonly flags: string }
  | { readonly kind: "write"; readonly fd: number; readonly bytes: Buffer }
  | { readonly kind: "truncate"; readonly fd: number; readonly size: number }
  | { readonly kind: "mkdir" | "unlink"; readonly path: string }
  | { readonly kind: "rename"; readonly path: string; readonly to: string }
  /** A sync covers what was written before it began, and counts once it has ended. */
  | { readonly kind: "sync begins"; readonly fd: number; readonly thread: string }
  | { readonly kind: "sync ends"; readonly thread: string }
  | { readonly kind: "print"; readonly line: string };

const CALLS = "/^(open|openat|write|ftruncate|fsync|fdatasync|(mkdir|unlink|rename)(at2?)?)$";
const UNFINISHED = " <unfinished ...>";
const STDOUT = 1;

export interface Traced {
  /** Only files in this directory count. */
  readonly root: string;
  readonly traceFile: string;
  /** Arguments of Node. */
  readonly args: readonly string[];
}

export async function trace({ args, root, traceFile }: Traced): Promise<Step[]> {
  // All threads; the path of each descriptor; all bytes, in hex.
  const options = ["-f", "--seccomp-bpf", "-y", "-xx", "-s", "4000000", "-e", `trace=${CALLS}`];
  await promisify(execFile)("strace", [...options, "-o", traceFile, process.execPath, ...args], {
    env: { ...process.env, UV_USE_IO_URING: "0" },
  });
  const reader = new TraceReader(root);
  for (const line of readFileSync(traceFile, "latin1").split("\n")) reader.read(line);
  return reader.steps;
}

function unhex(text = ""): Buffer {
  return Buffer.from(text.replaceAll("\\x", ""), "hex");
}

/** Reads `7<path>` at the start of `text`. */
function descriptorIn(text: string): { readonly fd: number; readonly path: string } {
  const [, fd, path] = /^(\d+)<([^>]*)>/.exec(text) ?? [];
  return { fd: Number(fd), path: unhex(path).toString() };
}

class TraceReader {
  readonly steps: Step[] = [];
  /** The first half of each thread's call, while lines of other threads come between. */
  private readonly begun = new Map<string, string>();
  private readonly opened = new Map<number, string>();

  constructor(private readonly root: string) {}

  read(line: string): void {
    const [head, thread = "", resumed] = /^(\d+) +(<\.\.\. \w+ resumed>)?/.exec(line) ?? [""];
    const text = line.slice(head.length);
    if (resumed === undefined) this.begin(thread, text);
    if (text.endsWith(UNFINISHED)) this.begun.set(thread, text.slice(0, -UNFINISHED.length));
    else this.end(thread, resumed === undefined ? text : this.begun.get(thread) + text);
  }

  private isInside(path: string): boolean {
    return `${path}/`.startsWith(`${this.root}/`);
  }

  private begin(thread: string, call: string): void {
    const { fd, path } = descriptorIn(call.slice(call.indexOf("(") + 1));
    if (/^f(data)?sync/.test(call) && this.isInside(path)) {
      this.steps.push({ kind: "sync begins", fd, thread });
    } else if (call.startsWith("write") && fd === STDOUT) {
      this.steps.push({ kind: "print", line: unhex(call.split('"')[1]).toString().trim() });
    }
  }

  private end(thread: string, call: string): void {
    const [request = "", result = ""] = call.split(" = ");
    if (!/^\d/.test(result)) return;
    const args = request.slice(request.indexOf("(") + 1);
    const { fd, path } = descriptorIn(call.startsWith("open") ? result : args);
    if (/^(mkdir|unlink|rename)/.test(call)) this.changeName(call);
    else if (!this.isInside(path)) return;
    else if (call.startsWith("open")) {
      this.opened.set(fd, path);
      this.steps.push({ kind: "open", fd, path, flags: args });
    } else if (call.startsWith("write")) {
      const bytes = unhex(args.split('"')[1]).subarray(0, Number(result));
      this.steps.push({ kind: "write", fd, bytes });
    } else if (call.startsWith("ftruncate")) {
      this.steps.push({ kind: "truncate", fd, size: Number(/, (\d+)/.exec(args)?.[1]) });
    } else this.steps.push({ kind: "sync ends", thread });
  }

  private changeName(call: string): void {
    const [, path = "", , to = ""] = call.split('"').map((part) =>
      unhex(part)
        .toString()
        .replace(/^\/proc\/self\/fd\/(\d+)/, (all, fd) => this.opened.get(Number(fd)) ?? all),
    );
    if (!this.isInside(path)) return;
    if (call.startsWith("rename")) this.steps.push({ kind: "rename", path, to });
    else this.steps.push({ kind: call.startsWith("mkdir") ? "mkdir" : "unlink", path });
  }
}
