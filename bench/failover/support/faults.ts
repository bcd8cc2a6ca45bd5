/** The ways to lose the first host of a cluster. */
import { SyncShim } from "../../../test/support/engine/sync_shim.js";
import type { Host } from "../../../test/support/procedures/host.js";
import { until } from "../../../test/support/procedures/site.js";
import { allStarted, type Cluster, HOSTS, type Member } from "./cluster.js";

/** A fault for one run. */
export interface Injection {
  readonly hasCable?: boolean;
  /** Variables for the store that will be lost. */
  readonly env?: Readonly<Record<string, string>>;
  inject(cluster: Cluster): unknown;
}

export interface Fault {
  readonly title: string;
  /** For the median of the longest gap. */
  readonly goalMs: number;
  prepare(): Injection;
}

/** Who sends or receives: the first host, another host, or a client. */
type Side = "lost" | "other" | "client";

export function signalAll(members: readonly Member[], signal: NodeJS.Signals): void {
  for (const member of members) member.signal(signal);
}

function cutLink(title: string, isLost: (from: Side, to: Side) => boolean): Fault {
  const inject = (cluster: Cluster): Promise<void> => {
    const sideOf = (member: Member | undefined): Side => {
      if (member === undefined) return "client";
      return cluster.host(0).includes(member) ? "lost" : "other";
    };
    return cluster.cut((from, to) => sideOf(from) !== sideOf(to) && isLost(sideOf(from), sideOf(to)));
  };
  return { title, goalMs: 4000, prepare: () => ({ hasCable: true, inject }) };
}

async function restartAll(cluster: Cluster): Promise<void> {
  for (const index of HOSTS) {
    const members = cluster.host(index);
    for (const member of members) await member.stop();
    await allStarted(members.map((member) => member.start()));
    const { name, status } = cluster.stores[index] as Host;
    await until(`${name} is ready`, async () => (await fetch(`http://${status}/ready`)).ok);
  }
}

function hangDisk(): Injection {
  const disk = new SyncShim();
  return { env: disk.env, inject: () => disk.hang() };
}

/** The restart comes last, because it takes processor time from the runs beside it. */
export const FAULTS = {
  freeze: {
    title: "frozen",
    goalMs: 4000,
    prepare: () => ({ inject: (cluster) => signalAll(cluster.host(0), "SIGSTOP") }),
  },
  cut: cutLink("link cut in both directions", (from, to) => from === "lost" || to === "lost"),
  deaf: cutLink("link cut towards the host", (_, to) => to === "lost"),
  mute: cutLink("link cut away from the host", (from) => from === "lost"),
  apart: cutLink("cut from hosts, not from clients", (from, to) => from !== "client" && to !== "client"),
  fsync: { title: "the store's fsync hangs", goalMs: 8000, prepare: hangDisk },
  kill: {
    title: "kill -9",
    goalMs: 3000,
    prepare: () => ({ inject: (cluster) => Promise.all(cluster.host(0).map((it) => it.kill())) }),
  },
  restart: {
    title: "rolling restart by SIGTERM",
    goalMs: 1000,
    prepare: () => ({ inject: restartAll }),
  },
} satisfies Record<string, Fault>;

export type FaultName = keyof typeof FAULTS;
