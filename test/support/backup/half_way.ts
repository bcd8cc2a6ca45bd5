/** Restores that end half-way: a backup in a bucket that refuses or holds a file once the restore writes. */
import { execFile } from "node:child_process";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import * as assert from "uvu/assert";
import { type Client, type OpenOptions, open } from "../../../src/open/index.js";
import { eventually } from "../eventually.js";
import { SMALL } from "../open/owner.js";
import { MAIN } from "../process/rutile.js";
import { tmpDir } from "../tmp.js";
import { backedUp, type Config, reaches } from "./moments.js";
import { type Bucket, refusal } from "./s3_bucket.js";

/** A restore writes this file of a base after the keys. */
export const LAST_FILE = "etcd.bin";

export async function withDb<T>(dir: string, work: (db: Client) => Promise<T>, options: OpenOptions = {}): Promise<T> {
  const db = await open(dir, { config: SMALL, ...options });
  return work(db).finally(() => db.close());
}

/** A program with a continuous backup in a folder. Its base has a=1 and gone=1, and its log b=2. */
export class Original {
  readonly dir = tmpDir("original");
  readonly target = tmpDir("target");

  private constructor(private readonly config: Config) {}

  static async make(config: Config = {}, ...flags: string[]): Promise<Original> {
    const original = new Original(config);
    const fill = (db: Client) => db.put("a", "1").then(() => db.put("gone", "1"));
    await withDb(original.dir, fill, { config: { ...SMALL, ...config } });
    await original.change(async (db) => {
      await reaches(original.target, 0n, ...flags);
      await db.put("b", "2");
    });
    return original;
  }

  change(work: (db: Client) => Promise<unknown>): Promise<unknown> {
    return withDb(this.dir, work, { config: backedUp(this.target, this.config) });
  }
}

/** Copies a folder to the prefix of the bucket's URL, in place of all that is there. */
export function upload(folder: string, bucket: Bucket): void {
  bucket.objects.clear();
  bucket.pageKeys = 1000;
  for (const name of readdirSync(folder, { recursive: true, encoding: "utf8" })) {
    const path = join(folder, name);
    if (statSync(path).isFile()) bucket.objects.set(`some/prefix/${name}`, readFileSync(path));
  }
}

export interface Trap {
  reached(): Promise<unknown>;
  /** Answers what it has held, and all further requests. */
  release(): void;
}

/** Lets the bucket refuse or hold the requests for files with this ending, while `isArmed`. */
export function trap(bucket: Bucket, how: "refuse" | "hold", ending: string, isArmed: () => boolean): Trap {
  const held: (() => void)[] = [];
  bucket.serve = ({ apply, request, response }) => {
    if (request.url?.endsWith(ending) !== true || !isArmed()) return apply();
    if (how === "refuse") return refusal(403, "AccessDenied");
    held.push(() => {
      const { body, headers, status } = apply();
      response.writeHead(status, headers).end(body);
    });
    return undefined;
  };
  return {
    reached: () => eventually("the restore is half-way", () => held.length > 0),
    release: () => {
      bucket.serve = ({ apply }) => apply();
      for (const answer of held.splice(0)) answer();
    },
  };
}

/** Returns the command that a message names. */
export function commandIn(message: string): string {
  const [, command] = / by running `(.*)`/.exec(message) ?? [];
  assert.ok(command !== undefined, message);
  assert.not.match(message, /=ACCESS|=SECRET/);
  return command;
}

/** Gives that command to a shell, in another working directory and with the keys of the bucket. */
export async function goOn(message: string): Promise<void> {
  const keys = { AWS_ACCESS_KEY_ID: "ACCESS", AWS_SECRET_ACCESS_KEY: "SECRET" };
  const env = { ...process.env, ...keys, NODE: process.execPath, MAIN };
  const script = `rutile() { "$NODE" "$MAIN" "$@"; }; ${commandIn(message)}`;
  await promisify(execFile)("bash", ["-c", script], { env, cwd: tmpDir("elsewhere") });
}

/** Returns the message with which `work` fails. */
export function failureOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => assert.unreachable("it has succeeded") as never,
    (error: Error) => error.message,
  );
}
