/** Drives the programs of the shop, each in a process of its own. */
import { fileURLToPath } from "node:url";
import { runCtl } from "../../../test/support/client/ctl.js";
import { until } from "../../../test/support/procedures/site.js";
import type { Target } from "../../network/support/calls.js";
import { ANY_CORE, Child, pinned, profilerFlags } from "../../server/support/processes.js";
import { ROWS } from "./shop.js";
import type { Round } from "./shopper.js";

const PROGRAM = fileURLToPath(new URL("./shopper.js", import.meta.url));
export const PROCESSES = 4;

export async function splitByTable(place: string): Promise<void> {
  const ctl = (...words: string[]) => runCtl("--pd", place.replace("rutile://", ""), "--json", ...words);
  const regions = async (): Promise<{ id: number }[]> => JSON.parse((await ctl("regions")).out);
  const tables = Object.keys(ROWS);
  await until("a Region for each table", async () => {
    const all = await regions();
    if (all.length === 1) await ctl("operator", "add", "--txn", "split-region", `${all[0]?.id}`, ...tables);
    return all.length > tables.length;
  });
}

export async function play(programs: readonly Child[], round: Round): Promise<{ rate: number; p99Ms: number }> {
  const [used, beganMs] = [programs.slice(0, round.callers), performance.now()];
  const callers = Math.ceil(round.callers / used.length);
  const order = (i: number): string =>
    JSON.stringify({ ...round, callers, changesPrice: round.changesPrice && i === 0 });
  const times = (await Promise.all(used.map((it, i) => it.ask<number[]>(order(i))))).flat();
  const rate = (1000 * times.length) / (performance.now() - beganMs);
  return { rate, p99Ms: times.sort((a, b) => a - b)[Math.floor(0.99 * times.length)] as number };
}

/** What the programs begin with: the most rows of a table, and for each the most sessions of PostgreSQL. */
export interface Setup {
  readonly target: Target;
  readonly rowsMax: number;
  readonly sessions?: number;
  /** Whether the tables get the numbers of SUM_LOADS. */
  readonly hasSums?: boolean;
}

/** Starts the programs, of which the first fills the tables, and stops them after `use`. */
export async function withShoppers<T>(setup: Setup, use: (programs: readonly Child[]) => Promise<T>): Promise<T> {
  const programs: Child[] = [];
  const processes = [];
  try {
    for (let i = 0; i < PROCESSES; i++) {
      const own = JSON.stringify({ ...setup, rowsMax: i > 0 ? 0 : setup.rowsMax });
      const child = pinned(ANY_CORE, process.execPath, [...profilerFlags(), PROGRAM, own]);
      processes.push(child);
      programs.push(new Child(child));
      await programs[i]?.read();
    }
    return await use(programs);
  } finally {
    await Promise.all(processes.map((child, i) => child.exitCode === null && programs[i]?.stop()));
  }
}
