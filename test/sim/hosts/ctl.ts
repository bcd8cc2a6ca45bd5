/** `rutile ctl` on a simulated network. A recovery runs the product's steps; each command returns what it prints. */
import { status } from "@grpc/grpc-js";
import { errorMessage, ToolError } from "../../../src/base/index.js";
import { NO_LEADER_ADVICE } from "../../../src/cli/ctl/status/ask.js";
import { type RecoveryTools, recover } from "../../../src/cli/host/recovery.js";
import { rutilepb } from "../../../src/format/pb/index.js";
import { Leader } from "./data.js";
import type { HostProcess } from "./process.js";
import { ipOf, type World } from "./world.js";

export class Ctl {
  /** `ip` is where it runs; `pds` is its --pd. */
  constructor(
    private readonly world: World,
    private readonly ip: string,
    private readonly pds: readonly string[],
  ) {}

  reached(address: string): HostProcess | undefined {
    const process = this.world.links(this.ip, ipOf(address), 2379) ? this.world.at(address) : undefined;
    return process?.front === undefined ? undefined : process;
  }

  get leader(): Leader | undefined {
    const leaders = this.pds.flatMap((address) => this.reached(address)?.leader ?? []);
    // Told that his addresses belong to two clusters, the operator names those of the older one.
    const idOf = ({ data }: HostProcess): bigint => BigInt(data?.clusterId ?? 0);
    const [leader] = leaders.sort((a, b) => Number(idOf(a) - idOf(b)));
    return leader && new Leader(leader);
  }

  async status(): Promise<string> {
    const asking = this.leader?.verdict();
    // A leader that dies meanwhile never answers.
    const verdict = await Promise.race([asking, this.world.sleep(10_000)]);
    if (!verdict) return `No. No PD leads. ${NO_LEADER_ADVICE}`;
    const lines = verdict.findings.map(({ advice, text }) => `${text} ${advice}`);
    return [verdict.may_fail ? "Yes." : "No.", ...lines].join("\n");
  }

  remove(ip: string): Promise<string> {
    return this.printing(async () => {
      const roster = await this.askToLeave({ isCheck: true });
      const ids = roster.flatMap((it) => (ipOf(it.address) === ip && it.state !== "removed" ? [it.id] : []));
      await this.askToLeave({ ids, isCheck: true });
      const leader = await this.awaitLeader();
      const stores = leader.stores.filter((it) => ipOf(it.address) === ip && it.state !== "removed");
      const staying = leader.group().filter(({ box }) => box.ip !== ip);
      const voters = leader.conf.voters.filter((id) => !stores.some((it) => it.id === id));
      const live = staying.filter(({ box }) => voters.includes(box.disk.replica?.storeId ?? 0));
      if (stores.length > 0 && (staying.length === 0 || (voters.length > 0 && 2 * live.length <= voters.length)))
        throw new ToolError("a Region would lose its majority");
      for (const { id } of stores) leader.setState(id, "leaving");
      await this.patiently(async () => {
        const left = (await this.awaitLeader()).stores.filter(({ id }) => stores.some((it) => it.id === id));
        return left.every(({ state }) => state === "removed");
      });
      for (const id of ids) this.world.retiredIds.add(id);
      await this.retire(ids);
      return "removed";
    });
  }

  /** With `cutAt`, the command is interrupted at that point. */
  recover(note: (text: string) => void, cutAt?: "buried" | "retiring"): Promise<string> {
    const interrupt = (at: typeof cutAt): void => {
      if (at === cutAt) throw new ToolError("interrupted");
    };
    const call = async (address: string, request: rutilepb.IRecoverHostsRequest) => {
      const asking = this.reached(address)?.hooks.handlers.Recover?.(new rutilepb.RecoverHostsRequest(request));
      const answer = await Promise.race([asking, this.world.sleep(30_000)]).catch((error) => {
        if (error.code !== status.UNAVAILABLE) throw error;
      });
      const { RecoverHostsResponse: Response } = rutilepb;
      return answer ? Response.decode(Response.encode(answer).finish()) : "no answer";
    };
    const tools: RecoveryTools = {
      endpoints: this.pds,
      ask: call,
      look: (address) => call(address, { isLook: true }).then((it) => (typeof it === "string" ? undefined : it.hostId)),
      stores: async (areRemoved) =>
        (await this.awaitLeader()).stores.flatMap((it) =>
          (it.state === "removed") === areRemoved ? [{ ...it, regions: 0 }] : [],
        ),
      giveUpStores: async (ids, isDryRun) => {
        await this.world.sleep(5000);
        return (await this.awaitLeader()).giveUp(ids, isDryRun, () => interrupt("buried"));
      },
      retire: async (verdict) => {
        await this.askToLeave({ verdict });
        interrupt("retiring");
        await this.retire(verdict.lostIds);
      },
      note,
    };
    return this.printing(() => this.steps(tools));
  }

  private async steps(tools: RecoveryTools): Promise<string> {
    return (await recover(tools, true)).text;
  }

  private printing(command: () => Promise<string>): Promise<string> {
    return command().catch((error: Error & { details?: string }) => {
      if (error instanceof TypeError) throw error;
      return `error: ${error.details ?? errorMessage(error)}`;
    });
  }

  private retire(ids: string[]): Promise<void> {
    return this.patiently(async () =>
      (await this.askToLeave({ ids })).every(({ id, state }) => !ids.includes(id) || state === "removed"),
    );
  }

  private async askToLeave(request: rutilepb.IRemoveHostsRequest): Promise<rutilepb.HostRecord[]> {
    let hosts: rutilepb.HostRecord[] | undefined;
    await this.patiently(async () => {
      const { process } = await this.awaitLeader();
      const asking = process.hooks.handlers.Remove?.(new rutilepb.RemoveHostsRequest(request));
      const answer = await Promise.race([asking, this.world.sleep(30_000)]).catch((error) => {
        if (!/not leader|in time/.test(error.details ?? error.message)) throw error;
      });
      hosts = answer?.roster?.hosts as rutilepb.HostRecord[] | undefined;
      return hosts !== undefined;
    });
    return hosts ?? [];
  }

  private async awaitLeader(): Promise<Leader> {
    await this.patiently(async () => this.leader !== undefined);
    return this.leader ?? this.awaitLeader();
  }

  private async patiently(isDone: () => Promise<boolean>): Promise<void> {
    const { time } = this.world;
    for (const endMs = time.nowMs + 30_000; !(await isDone()); await this.world.sleep(500))
      if (time.nowMs > endMs) throw new ToolError("it takes too long; run the command again");
  }
}
