/** Members of Rutile or etcd that reach each other over long links. Writers are near the leader. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "@grpc/grpc-js";
import { EMPTY_BYTES } from "../../../src/base/index.js";
import { methodInfo } from "../../../src/format/pb/index.js";
import { callUnary, type LocatedRegion, openChannel, PdClient } from "../../../src/pd_client/index.js";
import { eventually } from "../../../test/support/eventually.js";
import { freePort } from "../../../test/support/free_ports.js";
import type { Cable } from "../../../test/support/net/cable.js";
import type { Ready } from "../../../test/support/process/rutile.js";
import { termAt } from "../../failover/support/terms.js";
import { startEtcd } from "../../server/support/etcd.js";
import { MemberProcesses, type OwnSide } from "./members.js";

const TIMEOUT_MS = 60_000;
/** Seldom enough that asking PD costs next to nothing. */
const POLL_MS = 50;
const RAW_PUT = methodInfo("tikvpb.Tikv", "RawPut");
const ETCD_PUT = methodInfo("etcdserverpb.KV", "Put");

export interface FarMembers {
  /** Rejects if the write fails. */
  put(key: Uint8Array, value: Uint8Array): Promise<void>;
  /** Returns the processor time of all members so far. */
  cpuUs(): Promise<number>;
  stop(): Promise<void>;
}

export async function farEtcd(cable: Cable): Promise<FarMembers> {
  const etcd = await startEtcd(3, cable.open);
  const channel = openChannel(`127.0.0.1:${etcd.port}`);
  return {
    async put(key, value) {
      const answer = await callUnary(channel, ETCD_PUT, { key, value }, TIMEOUT_MS);
      if (!answer.ok) throw new Error(answer.error.message);
    },
    cpuUs: async () => (await etcd.stats()).cpuUs,
    stop() {
      channel.close();
      return etcd.stop();
    },
  };
}

/** One Region, which the first store leads. */
export class FarStores implements FarMembers {
  private readonly stores: Ready[] = [];
  private pdAddress = "";
  private pd!: PdClient;
  private leader!: Client;
  private region!: LocatedRegion;

  private constructor(
    private readonly processes: MemberProcesses,
    private readonly cable: Cable,
  ) {}

  /** Resolves when each of `count` stores has a replica. */
  static async start(side: OwnSide, cable: Cable, count: number): Promise<FarStores> {
    const own = new FarStores(new MemberProcesses(side), cable);
    own.pdAddress = await own.processes.startPd();
    own.pd = new PdClient({ endpoints: [own.pdAddress] });
    own.leader = openChannel(await own.addStore());
    for (let i = 1; i < count; i++) await own.addStore();
    await own.replicated();
    return own;
  }

  /** Returns the address at which the new store is near. */
  async addStore(): Promise<string> {
    const port = await freePort();
    const [near, far] = [`127.0.0.1:${port}`, `127.0.0.1:${await this.cable.open(port)}`];
    const addresses = ["--addr", near, "--advertise-addr", far, "--status-addr", "127.0.0.1:0"];
    const env = {
      RUTILE_COPROCESSOR_REGION_SPLIT_SIZE: "8GiB",
      RUTILE_COPROCESSOR_REGION_MAX_SIZE: "12GiB",
    };
    const args = ["store", "--pd-endpoints", this.pdAddress, ...addresses];
    this.stores.push(await this.processes.spawn(`${this.stores.length}`, args, { env }).ready());
    return near;
  }

  /** Waits until each store has a peer, which may still be empty. */
  placed(): Promise<void> {
    return this.until("a peer on each store", () => true);
  }

  /** Waits until each store has a voter with all data. */
  replicated(): Promise<void> {
    return this.until(
      "a voter on each store",
      ({ peers, pendingPeerIds }) => pendingPeerIds.length === 0 && peers.every(({ role }) => role === 0),
    );
  }

  /** Returns Raft's term, which each election raises. */
  term(): Promise<number> {
    return termAt(this.stores[0]?.status as string, this.region.id);
  }

  async put(key: Uint8Array, value: Uint8Array): Promise<void> {
    const { confVer, id, leader = null, version } = this.region;
    const context = { regionId: id, regionEpoch: { confVer, version }, peer: leader };
    const answer = await callUnary(this.leader, RAW_PUT, { context, key, value }, TIMEOUT_MS);
    if (!answer.ok) throw new Error(answer.error.message);
    const { error, regionError } = answer.value;
    if (error || regionError) throw new Error(error || JSON.stringify(regionError));
  }

  async cpuUs(): Promise<number> {
    return this.processes.cpuUs();
  }

  async stop(): Promise<void> {
    this.pd.close();
    this.leader.close();
    await this.processes.stop();
  }

  private async until(what: string, holds: (region: LocatedRegion) => boolean): Promise<void> {
    this.region = await eventually(what, async () => {
      await sleep(POLL_MS);
      const found = await this.pd.getRegion(EMPTY_BYTES);
      const region = found.ok ? found.value : undefined;
      return region?.peers.length === this.stores.length && holds(region) && region;
    });
  }
}
