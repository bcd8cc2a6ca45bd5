/** Adds and runs jobs that do nothing: on BullMQ, on a server, and on a directory. */
import { open } from "../../src/open/index.js";
import { ANY_PORTS, Rutile } from "../../test/support/process/rutile.js";
import { tmpDir } from "../../test/support/tmp.js";
import type { BenchContext, Report } from "../harness.js";
import { type Cost, costOf, drain, fill, paired } from "./loads.js";
import { bullSides, rutileSide, type Side } from "./sides.js";

const CLIENTS = 8;

async function adding(side: Side, jobs: number, length: number): Promise<Cost> {
  let left = jobs;
  const add = async (): Promise<void> => {
    while (left-- > 0) await side.add();
  };
  const cost = await costOf(side, jobs, () => Promise.all(Array.from({ length }, add)));
  await drain(side, jobs, 1, 64);
  return cost;
}

export async function run({ flags, mode }: BenchContext): Promise<Report[]> {
  const [many, rounds] = mode === "smoke" ? [40, 1] : [3000, flags?.quick ? 1 : 3];
  const clientsOf = (target: string) =>
    Promise.all(Array.from({ length: CLIENTS }, () => open(target, { connectTimeoutMs: 60_000 })));
  const server = new Rutile(["start", ...ANY_PORTS, "--data-dir", tmpDir("queue")]);
  const sides: Side[] = [];
  const reports: Report[] = [];
  try {
    if (!flags?.alone) sides.push(...(await bullSides()));
    const { pd } = await server.ready();
    sides.push({
      pid: server.child.pid,
      ...rutileSide("server", await clientsOf(`rutile://${pd}`)),
    });
    sides.push(rutileSide("directory", await clientsOf(tmpDir("queue"))));
    for (const atOnce of [64, 8, 1]) {
      const jobs = atOnce === 1 ? many / 10 : many;
      if (atOnce !== 8)
        reports.push(
          ...(await paired(`add, ${atOnce} at a time`, sides, rounds, (side) => adding(side, jobs, atOnce))),
        );
      // One worker and eight take turns too.
      const counts = atOnce === 64 ? [1] : [1, CLIENTS];
      const teams = counts.flatMap((workers) => sides.map((side) => ({ params: { workers }, ...side })));
      const figures = await paired(`run, concurrency ${atOnce}`, teams, rounds, async (team) => {
        await fill(team, many);
        return drain(team, many, team.params.workers, atOnce);
      });
      reports.push(...figures);
    }
    const puts = await paired("plain put, 1 at a time", sides, rounds, (side) =>
      costOf(side, many / 10, async () => {
        for (let i = 0; i < many / 10; i++) await side.put(`plain ${i}`);
      }),
    );
    return [...reports, ...puts];
  } finally {
    await Promise.all(sides.map((side) => side.close()));
    await server.stop();
  }
}
