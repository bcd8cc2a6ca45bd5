/**
 * Programs that want the same two keys in different Regions. The slow one must commit beside the quick ones, of which
 * one has no link, as on TiKV. Some functions stall while they hold their locks.
 */

import type { Prng } from "../../../src/base/index.js";
import { ClientError } from "../../../src/client/errors.js";
import type { Client } from "../../../src/client/index.js";
import { WriteConflictError } from "../../../src/client/txn/errors.js";
import { clientOver } from "../../support/client/ports.js";
import type { SimCluster } from "../cluster/cluster.js";
import { CheckFailed } from "../cluster/view.js";
import type { SimHost } from "../machine/host.js";
import { exponential } from "../options.js";
import { clientConfig } from "./client.js";
import { pause } from "./frail_steps.js";
import { clientPorts } from "./ports.js";

const KEYS = ["bank0/hot", "list4/hot"];
const ROLES = ["slow", "quick", "foreign", "stalling"] as const;
const THINK_US = { slow: 1_000_000, quick: 100_000, foreign: 200_000, stalling: 4_000_000 };
const SLOW_RUN_US = 500_000;
/** Longer than a lock lives without a heartbeat. */
const STALL_US = 3_000_000;
/** Three runs are enough without faults. Each change of a leader may cost another. */
const RUNS_MAX = 10;

export class Rivals {
  private readonly problems: string[] = [];
  private acknowledged = 0;
  private isStopping = false;

  constructor(
    private readonly cluster: SimCluster,
    private readonly hosts: readonly SimHost[],
    private readonly prng: Prng,
  ) {}

  /** `track` keeps the run from ending before a task has. */
  start(track: (task: () => Promise<void>) => Promise<unknown>): void {
    const { cluster, hosts, prng } = this;
    ROLES.forEach(async (role, i) => {
      const host = hosts[i % hosts.length] as SimHost;
      const ports = clientPorts(cluster, host, prng, "txn");
      const { direct: _, ...rpc } = ports.rpc;
      const client = clientOver(role === "foreign" ? { ...ports, rpc } : ports, clientConfig(cluster.deps.options));
      while (!this.isStopping) {
        await track(() => this.increment(client, host, role));
        await pause(host, exponential(prng, THINK_US[role]));
      }
    });
  }

  stop(): void {
    this.isStopping = true;
  }

  check(): void {
    const [problem] = this.problems;
    if (problem !== undefined) throw new CheckFailed("rivals", problem);
  }

  private async increment(client: Client, host: SimHost, role: (typeof ROLES)[number]) {
    const least = this.acknowledged;
    let runs = 0;
    try {
      await client.transaction(
        async ({ startTs, text }) => {
          const [a = "0", b = "0"] = await text.batchGet(KEYS);
          if (a !== b || Number(a) < least) this.problems.push(`${startTs} sees ${a} and ${b} after ${least} commits`);
          if (++runs > 1 && role === "stalling") await pause(host, STALL_US);
          if (role === "slow" || role === "stalling") await pause(host, role === "slow" ? SLOW_RUN_US : THINK_US.quick);
          for (const key of KEYS) await text.put(key, `${Number(a) + 1}`);
        },
        { isolation: "serializable", retry: RUNS_MAX - 1 },
      );
      this.acknowledged++;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (error instanceof WriteConflictError && runs === RUNS_MAX)
        this.problems.push(`the ${role} program starves at ${host.localUs} us: ${error.message}`);
    }
  }
}
