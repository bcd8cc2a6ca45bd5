/** Another process that has a directory open. */
import type { OpenOptions } from "../../../src/open/index.js";
import { UserProgram } from "./program.js";

/** For a small disk, where the default would refuse writes. */
export const SMALL = { "storage.reserve-space": "0B" } as const;

const started: UserProgram[] = [];

/** Ends those that a failed test has left. */
export function killOwners(): void {
  for (const { child } of started) child.kill("SIGKILL");
}

/** Returns a program that has put "hello", and closes the directory when its input ends. */
export async function startOwner(dir: string, options: OpenOptions = {}): Promise<UserProgram> {
  const program = new UserProgram(
    `const db = await open(args[0], JSON.parse(args[1]));
    await db.put("hello", "world");
    process.stdin.resume().on("end", () => db.close());
    console.log("open");`,
    dir,
    JSON.stringify({ config: SMALL, ...options }),
  );
  started.push(program);
  await program.printed("open");
  return program;
}

/** Lets the program close its directory; throws unless it ends well. */
export async function closeOwner(program: UserProgram): Promise<void> {
  program.child.stdin?.end();
  await program.output();
}
