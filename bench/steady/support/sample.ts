/** The rate and the processor times of some work. */
import type { Sample } from "../../goals/rows.js";

/** `work` returns its number of operations. The client's time is that of this whole process. */
export async function sampleOf(members: { cpuUs(): Promise<number> }, work: () => Promise<number>): Promise<Sample> {
  const [serverUs, own, startMs] = [await members.cpuUs(), process.cpuUsage(), performance.now()];
  const count = await work();
  const { system, user } = process.cpuUsage(own);
  return {
    perSecond: (1000 * count) / (performance.now() - startMs),
    serverUs: ((await members.cpuUs()) - serverUs) / count,
    clientUs: (system + user) / count,
  };
}
