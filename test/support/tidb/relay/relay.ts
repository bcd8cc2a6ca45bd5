/**
 * The relay between TiDB and a cluster. TiDB takes it for PD, and learns from it addresses of the relay
 * in place of those of PD and the stores. It gets each answer of the coprocessor unchanged, but only
 * after the laws have been checked for that request.
 */
import { toHex } from "../../../../src/base/index.js";
import { type coprocessor, pdpb, tikvpb, toNumber } from "../../../../src/format/pb/index.js";
import { Tidb, type TidbOptions } from "../server.js";
import { Laws } from "./laws.js";
import { StoreLink } from "./link.js";
import { GrpcProxy, type Tap } from "./proxy.js";

export class Relay {
  /** The relay's address for each address of the cluster. */
  private readonly fronts = new Map<string, Promise<string>>();
  private readonly proxies: GrpcProxy[] = [];
  private readonly links: StoreLink[] = [];
  /** The plans of TiDB's own statements that have been checked. */
  private readonly internalPlans = new Set<string>();
  private starting = 0;

  private constructor(readonly laws: Laws) {}

  static async start(): Promise<Relay> {
    return new Relay(await Laws.start());
  }

  /**
   * Starts a TiDB on the cluster whose PD listens at host:port. The hundreds of requests of a start are
   * the same in every test, and pass unchecked.
   */
  async startTidb(pd: string, options: Omit<TidbOptions, "pd"> = {}): Promise<Tidb> {
    this.starting++;
    try {
      return await Tidb.start({ ...options, pd: await this.pd(pd) });
    } finally {
      this.starting--;
    }
  }

  /** TiDB must have ended. */
  async close(): Promise<void> {
    for (const link of this.links) link.close();
    for (const proxy of this.proxies) await proxy.close();
    await this.laws.close();
  }

  private pd(address: string): Promise<string> {
    return this.front(address, () => (method) => this.tapOfPd(method));
  }

  private store(address: string): Promise<string> {
    return this.front(address, () => {
      const link = new StoreLink(address);
      this.links.push(link);
      return (method) => (method === "BatchCommands" ? this.tapOfCommands(link) : undefined);
    });
  }

  private front(address: string, taps: () => (method: string) => Tap | undefined): Promise<string> {
    let front = this.fronts.get(address);
    if (front === undefined) {
      const proxy = new GrpcProxy(address, taps());
      this.proxies.push(proxy);
      front = proxy.listen();
      this.fronts.set(address, front);
    }
    return front;
  }

  private tapOfPd(method: string): Tap | undefined {
    if (method === "GetMembers") return { onResponse: (message) => this.withOwnMembers(message) };
    if (method === "GetStore") return { onResponse: (message) => this.withOwnStore(message) };
    return undefined;
  }

  private async withOwnMembers(message: Buffer): Promise<Uint8Array> {
    const response = pdpb.GetMembersResponse.decode(message);
    for (const member of [...response.members, response.leader, response.etcdLeader]) {
      if (member == null) continue;
      const fronts = await Promise.all(member.clientUrls.map((url) => this.pd(new URL(url).host)));
      member.clientUrls = fronts.map((front) => `http://${front}`);
    }
    return pdpb.GetMembersResponse.encode(response).finish();
  }

  private async withOwnStore(message: Buffer): Promise<Uint8Array> {
    const response = pdpb.GetStoreResponse.decode(message);
    if (response.store != null) response.store.address = await this.store(response.store.address);
    return pdpb.GetStoreResponse.encode(response).finish();
  }

  /** Newer versions poll their system tables many times a second. Checking each poll would hold up all DDL. */
  private isRepeatedPoll({ context, data }: coprocessor.Request): boolean {
    if (!context?.requestSource?.includes("internal")) return false;
    const { size } = this.internalPlans;
    return this.internalPlans.add(toHex(data)).size === size;
  }

  private tapOfCommands(link: StoreLink): Tap {
    const asked = new Map<number, coprocessor.Request>();
    return {
      onRequest: (message) => {
        const { requestIds, requests } = tikvpb.BatchCommandsRequest.decode(message);
        for (const [i, id] of requestIds.entries()) {
          const request = requests[i]?.Coprocessor;
          if (request != null && this.starting === 0 && !this.isRepeatedPoll(request)) asked.set(toNumber(id), request);
        }
      },
      onResponse: async (message) => {
        if (asked.size === 0) return message;
        const { requestIds, responses } = tikvpb.BatchCommandsResponse.decode(message);
        const checks = requestIds.map(toNumber).map((id, i) => {
          const [request, response] = [asked.get(id), responses[i]?.Coprocessor];
          asked.delete(id);
          return request && response && this.laws.check(link, request, response);
        });
        await Promise.all(checks);
        return message;
      },
    };
  }
}
