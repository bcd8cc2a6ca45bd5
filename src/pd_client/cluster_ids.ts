/**
 * Finds out whether the addresses that a client was given belong to one cluster. Discovery takes the first
 * answer, and the first may well come from a replaced host that has bootstrapped an empty cluster of its own.
 */
import type { Client } from "@grpc/grpc-js";
import { startAwakeTimer, startTimer, type Timer } from "../base/timers/index.js";
import { methodInfo, type pdpb, toBigInt } from "../format/pb/index.js";
import type { Link } from "../rpc/link/index.js";
import { callUnary } from "./channel.js";
import { isLeaderless } from "./failure.js";
import { addressOf } from "./options.js";

export const GET_MEMBERS = methodInfo("pdpb.PD", "GetMembers");
const GET_CLUSTER_INFO = methodInfo("pdpb.PD", "GetClusterInfo");

/** After the first id, the wait for a silent address that the cluster calls its member, and for any other. */
const MEMBER_WAIT_MS = 250;
const STRANGER_WAIT_MS = 1000;
const ASK_TIMEOUT_MS = 3000;
/** The pauses before silent addresses are asked again. After the last, the refresh of members asks them. */
const PAUSES_MS = [500, 1000, 2000, 4000, 8000, 16_000];

interface Answer {
  readonly header: pdpb.ResponseHeader | null;
  readonly members?: readonly pdpb.Member[];
}

export class ClusterIds {
  /** The id that each seed has given last. */
  private readonly ids = new Map<string, bigint>();
  /** The seeds that an answer has named as members. */
  private readonly listed = new Set<string>();
  private readonly closing = new AbortController();
  private onNewId = (): void => {};
  private timer: Timer | undefined;

  constructor(
    private readonly seeds: readonly string[],
    private readonly channelOf: (address: string) => Client | Link | undefined,
  ) {}

  /** The id of a seed that has answered; 0 if none has. */
  get anyId(): bigint {
    return [...this.ids.values()][0] ?? 0n;
  }

  /** Takes note of what `address` has answered. */
  note(address: string, { header, members = [] }: Answer): void {
    const id = toBigInt(header?.clusterId ?? 0);
    if (id === 0n || !this.seeds.includes(address)) return;
    const named = members.flatMap(({ clientUrls }) => clientUrls.map(addressOf));
    for (const seed of this.seeds) if (named.includes(seed)) this.listed.add(seed);
    const isNew = ![...this.ids.values()].includes(id);
    this.ids.set(address, id);
    if (isNew) this.onNewId();
  }

  /** Returns who has answered for which cluster, if there are several; `onLater` gets that if it shows later. */
  async compare(onLater: (conflict: string) => void): Promise<string | undefined> {
    if (this.seeds.length < 2) return undefined;
    await this.hearAll();
    const found = this.conflict();
    if (found !== undefined) return found;
    this.onNewId = () => {
      const conflict = this.conflict();
      if (conflict !== undefined) onLater(conflict);
    };
    this.askAgain(0);
    return undefined;
  }

  close(): void {
    this.closing.abort(null);
    this.timer?.stop();
  }

  private unheard(): string[] {
    return this.seeds.filter((seed) => !this.ids.has(seed));
  }

  private conflict(): string | undefined {
    const ids = [...new Set(this.seeds.flatMap((seed) => this.ids.get(seed) ?? []))];
    if (ids.length < 2) return undefined;
    const groups = ids.map((id) => {
      return `cluster ${id} at ${this.seeds.filter((seed) => this.ids.get(seed) === id).join(", ")}`;
    });
    return `the addresses belong to ${ids.length} clusters: ${groups.join("; ")}`;
  }

  /** Resolves when each seed has answered, has failed, or has had its time. */
  private async hearAll(): Promise<void> {
    const awaited = new Set(this.unheard());
    const timers: Pick<Timer, "stop">[] = [];
    await new Promise<void>((resolve) => {
      const stopAwaiting = (seeds: Iterable<string>): void => {
        for (const seed of seeds) awaited.delete(seed);
        if (awaited.size === 0) resolve();
      };
      const startWaits = (): void => {
        if (timers.length > 0) return;
        timers.push(startAwakeTimer(() => stopAwaiting(this.listed), MEMBER_WAIT_MS));
        timers.push(startAwakeTimer(resolve, STRANGER_WAIT_MS));
      };
      this.onNewId = startWaits;
      if (this.ids.size > 0) startWaits();
      for (const seed of awaited) void this.ask(seed).then(() => stopAwaiting([seed]));
      stopAwaiting([]);
    });
    this.onNewId = () => {};
    for (const timer of timers) timer.stop();
  }

  private askAgain(round: number): void {
    const pauseMs = PAUSES_MS[round];
    if (pauseMs === undefined || this.closing.signal.aborted || this.unheard().length === 0) return;
    this.timer = startTimer(() => {
      const asked = this.unheard().map((seed) => this.ask(seed));
      void Promise.all(asked).then(() => this.askAgain(round + 1));
    }, pauseMs);
    this.timer.unref();
  }

  private async ask(address: string): Promise<void> {
    const channel = this.channelOf(address);
    if (channel === undefined) return;
    const { signal } = this.closing;
    const members = await callUnary(channel, GET_MEMBERS, {}, ASK_TIMEOUT_MS, signal);
    // A PD without a leader names no members, but knows its cluster.
    const reply =
      !members.ok && isLeaderless(members.error)
        ? await callUnary(channel, GET_CLUSTER_INFO, {}, ASK_TIMEOUT_MS, signal)
        : members;
    if (reply.ok) this.note(address, reply.value);
  }
}
