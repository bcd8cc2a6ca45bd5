/** A store's stream to the store that leads deadlock detection, in the place of production's DeadlockClient. */
import { EMPTY_BYTES } from "../../../src/base/index.js";
import type { DeadlockHooks } from "../../../src/store/storage/index.js";
import type { DeadlockRequest, DeadlockTransport } from "../../../src/store/txn/index.js";
import type { SimHost } from "../machine/host.js";
import type { SimCluster, SimStore } from "./cluster.js";

/** The time to ask PD and to connect. */
const CONNECT_US = 3_000;

export class DeadlockStream implements DeadlockTransport {
  /** Its identity tells the events of this connection from those of earlier ones. */
  private connection: { readonly leader: SimStore | undefined } | undefined;

  constructor(
    private readonly cluster: SimCluster,
    private readonly own: SimStore,
    private readonly hooks: DeadlockHooks,
  ) {}

  connect(): void {
    const connection = { leader: this.leader() };
    this.connection = connection;
    this.own.host.afterUs(CONNECT_US, () => {
      if (this.connection !== connection) return;
      if (connection.leader?.isUp && connection.leader !== this.own) this.hooks.onConnected();
      else this.end();
    });
  }

  send(request: DeadlockRequest): void {
    const { connection, own } = this;
    const leader = connection?.leader;
    if (leader === undefined) return;
    const { incarnation } = own.host;
    const reply = (onReply: () => void): void =>
      this.post(leader.host, own.host, "detect!", () => {
        if (this.connection === connection && own.host.incarnation === incarnation) onReply();
      });
    // Production asks PD now and then whether the stream still goes to the leader.
    if (!leader.isUp || (this.leader() ?? leader) !== leader) reply(() => this.end());
    this.post(own.host, leader.host, request.type, () => {
      const served = leader.process?.storage?.txn.detect(request);
      const found = served?.ok ? served.value : undefined;
      if (!served?.ok) reply(() => this.end());
      else if (found !== undefined) reply(() => this.hooks.onFound(found));
    });
  }

  close(): void {
    this.connection = undefined;
  }

  private leader(): SimStore | undefined {
    const storeId = this.cluster.pd.find(EMPTY_BYTES)?.leader?.storeId;
    return storeId === undefined ? undefined : this.cluster.byId(storeId);
  }

  private end(): void {
    this.close();
    this.hooks.onDisconnected();
  }

  private post(from: SimHost, to: SimHost, kind: string, work: () => void): void {
    const envelope = {
      from: from.name,
      to: to.name,
      kind,
      bytes: "",
      atUs: from.localUs,
      isReliable: true,
    };
    this.cluster.network.send(envelope, () => to.turn(work));
  }
}
