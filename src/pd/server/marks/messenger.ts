/**
 * Calls the stores where marks cannot wait for their next report: a term asks them what they remember
 * before it serves, and tells them at once of a new window of ids or timestamps, or a new keyspace.
 * A call that fails is not repeated, because the store's own report follows.
 */
import { setMaxListeners } from "node:events";
import { rethrowAssertion } from "../../../base/index.js";
import { startTimer, type Timer } from "../../../base/timers/index.js";
import { fromBigInt, methodInfo, rutilepb } from "../../../format/pb/index.js";
import { type Marks, marksToPb, type StoreMemory, storeMemoryFromPb } from "../../../format/region/index.js";
import type { ClientTls } from "../../../rpc/tls/index.js";
import { type BasicCluster, isDisconnected, isRemoved, type StoreDescriptor } from "../../core/index.js";
import { callStore } from "../grpc/store_call.js";
import type { MarkKeeper } from "./keeper.js";

const RECALL = methodInfo("rutilepb.StoreMarks", "Recall");
const CALL_TIMEOUT_MS = 2000;
/** Once one store has answered, a start waits only so long for the others. */
const OTHERS_WAIT_MS = 200;

export interface MessengerCluster {
  readonly id: bigint;
  readonly basic: BasicCluster;
  readonly marks: MarkKeeper;
}

function isOutdated(told: Marks | undefined, marks: Marks): boolean {
  return (
    told === undefined ||
    told.idEnd < marks.idEnd ||
    told.keyspaces !== marks.keyspaces ||
    told.removedStoreIds.join() !== marks.removedStoreIds.join() ||
    told.timestampMs < marks.timestampMs
  );
}

export class MarkMessenger {
  /** The newest marks that were sent to each store. */
  private readonly told = new Map<number, Marks>();
  private readonly stopping = new AbortController();

  constructor(
    private readonly cluster: MessengerCluster,
    private readonly tls: ClientTls | undefined,
    private readonly send = callStore,
  ) {
    // Each call under way listens to it.
    setMaxListeners(0, this.stopping.signal);
  }

  /** Asks all stores what they remember. Answers that come after it has resolved count too. */
  async askAll(): Promise<void> {
    let timer: Timer | undefined;
    let isOver = false;
    await new Promise<void>((resolve, reject) => {
      const ask = async (store: StoreDescriptor): Promise<void> => {
        const memory = await this.call(store, undefined);
        if (memory === undefined) return;
        this.cluster.marks.hear(store.id, memory);
        if (!isOver) timer ??= startTimer(resolve, OTHERS_WAIT_MS);
      };
      Promise.all(this.reporters().map(ask)).then(() => resolve(), reject);
    });
    isOver = true;
    timer?.stop();
  }

  /** Sends the marks to the stores that lack something important; does not wait for them. */
  tell(): void {
    const { marks: keeper } = this.cluster;
    const send = (marks: Marks): void => {
      for (const store of this.reporters()) {
        if (!keeper.rollCall.hasHeard(store.id) || !isOutdated(this.told.get(store.id), marks)) continue;
        this.noteTold(store.id, marks);
        void this.call(store, marks);
      }
    };
    // It fails only after a failed write, which ends the term.
    keeper.marks().then(send, rethrowAssertion);
  }

  /**
   * Sends the marks to all stores, and waits until they are on their disks. Returns the addresses of the stores that do
   * not confirm that although they send heartbeats. Any other store gets the marks before it serves again.
   */
  async tellAll(nowMs: number): Promise<string[]> {
    const { basic, marks: keeper } = this.cluster;
    const marks = await keeper.marks();
    const tell = async (store: StoreDescriptor): Promise<string[]> => {
      if (!keeper.rollCall.hasHeard(store.id)) {
        const memory = await this.call(store, undefined);
        if (memory !== undefined) keeper.hear(store.id, memory);
      }
      const isTold = keeper.rollCall.hasHeard(store.id) && (await this.call(store, marks)) !== undefined;
      const known = basic.getStore(store.id);
      return isTold || known === undefined || isDisconnected(known, nowMs) ? [] : [store.address];
    };
    return (await Promise.all(this.reporters().map(tell))).flat();
  }

  /** Notes marks that a store has got in the answer to its own report. */
  noteTold(storeId: number, marks: Marks): void {
    if (this.cluster.marks.rollCall.hasHeard(storeId)) this.told.set(storeId, marks);
  }

  stop(): void {
    this.stopping.abort();
  }

  private reporters(): readonly StoreDescriptor[] {
    const { basic, marks } = this.cluster;
    const all = basic.getStores().map(({ meta }) => meta);
    return all.filter((meta) => !isRemoved(meta) && meta.address !== "" && marks.isReporter(meta.id));
  }

  private async call(store: StoreDescriptor, marks: Marks | undefined): Promise<StoreMemory | undefined> {
    const { signal } = this.stopping;
    const request = rutilepb.RecallRequest.encode({
      clusterId: fromBigInt(this.cluster.id),
      storeId: store.id,
      marks: marks === undefined ? null : marksToPb(marks),
    }).finish();
    const options = { tls: this.tls, timeoutMs: CALL_TIMEOUT_MS, signal };
    const answer = await this.send(store.address, RECALL.path, request, options);
    if (typeof answer === "string" || signal.aborted) return undefined;
    try {
      return storeMemoryFromPb(rutilepb.StoreMemory.decode(answer));
    } catch (error) {
      rethrowAssertion(error);
      // Whatever answers at that address is no store.
      return undefined;
    }
  }
}
