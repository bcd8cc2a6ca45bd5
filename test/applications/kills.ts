/**
 * Runs a program of checks on three stores, and kills each server once. The program prints ROUND whenever writes
 * on both sides of a boundary were acknowledged. When its input closes, it checks what is stored.
 */
import * as assert from "uvu/assert";
import { keyFromRaw } from "../../src/format/codec/index.js";
import { Cluster } from "../../src/testing/index.js";
import { QUICK } from "../support/cluster_load.js";
import { eventually } from "../support/eventually.js";
import { type CheckResult, verdictOf } from "../support/interop.js";
import { Subprocess } from "../support/process/subprocess.js";

/** Rounds before and after each kill. */
const ROUNDS = 20;

export interface Program {
  readonly command: string;
  /** PD's address follows them. */
  readonly args: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
  /** The transactional key at which the second region begins. */
  readonly boundary: Uint8Array;
}

export async function underKills({ args, boundary, command, env }: Program): Promise<CheckResult> {
  const cluster = new Cluster({ config: QUICK });
  let checks: Subprocess | undefined;
  try {
    await cluster.start();
    await cluster.ready();
    const region = await cluster.splitAt(keyFromRaw(boundary));
    await cluster.ready();
    const program = new Subprocess([command, ...args, ...cluster.pdEndpoints], { env: { ...process.env, ...env } });
    checks = program;
    let rounds = 0;
    program.onLine = (line) => {
      if (line === "ROUND") rounds++;
    };
    const progress = async (when: string): Promise<void> => {
      const aim = rounds + ROUNDS;
      await eventually(`writes ${when}`, () => rounds >= aim || program.isOver);
      if (program.isOver)
        assert.unreachable(`the program ended ${when}: ${(await verdictOf(program)).failed.join("\n")}`);
    };
    await progress("at the start");
    for (const { index } of cluster.stores) {
      await cluster.transferLeader(region.id, index);
      await progress(`while store ${index} leads`);
      await cluster.kill(index);
      await progress(`without store ${index}`);
      await cluster.restart(index);
      await cluster.ready();
    }
    await cluster.killPd();
    await cluster.startPd();
    await progress("after PD's restart");
    assert.equal(cluster.deaths, []);
    program.child.stdin?.end();
    return await verdictOf(program);
  } finally {
    void checks?.kill();
    await cluster.stop();
  }
}
