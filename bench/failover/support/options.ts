/** The flags that the benches of this area share. */
import type { Program } from "../../../test/support/procedures/host.js";
import { hasProgram } from "../../../test/support/requires.js";
import { buildsOf, programOf } from "../../goals/options.js";
import { type Flags, UsageError } from "../../harness.js";

/** Returns the names of `table` that a flag lists, in the table's order. */
export function chosen<Name extends string>(flag: keyof Flags, list: string, table: Record<Name, unknown>): Name[] {
  const all = Object.keys(table) as Name[];
  if (list === "all") return all;
  const names = list.split(",");
  const wrong = names.find((name) => !Object.hasOwn(table, name));
  if (wrong === undefined) return all.filter((name) => names.includes(name));
  throw new UsageError(`--${flag} takes "all" or some of ${all.join()}, not "${wrong}"`);
}

export function serverOf(flags: Flags): Program {
  const [build, ...more] = buildsOf(flags);
  if (more.length > 0) throw new UsageError("--server takes one checkout in this bench");
  return { main: programOf(build as string), env: {} };
}

/** Returns whether this is Linux with a program installed; prints a SKIP line if not. */
export function canRun(what: string, program: string): boolean {
  if (process.platform === "linux" && hasProgram(program)) return true;
  console.log(`SKIP ${what}, needs Linux and ${program}`);
  return false;
}
