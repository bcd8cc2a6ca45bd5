/** The parts of the etcd API without a port: a store on a disk in memory that a test can hold up. */
import { utf8, utf8Decode } from "../../../src/base/index.js";
import { EtcdChanges } from "../../../src/pd/server/etcd/changes.js";
import { Lessor } from "../../../src/pd/server/etcd/lessor.js";
import { LockQueue } from "../../../src/pd/server/etcd/lock_queue.js";
import { KvWriter } from "../../../src/pd/server/kv_writer.js";
import { EtcdStore, type HistoryLimits, type Kv } from "../../../src/pd/storage/index.js";
import { memoryKv } from "./fake_cluster.js";

/** A kv whose writes reach the disk only while `isHeld` is false. */
export class HeldKv implements Kv {
  private readonly kv = memoryKv();
  private readonly waiting: (() => void)[] = [];
  private _isHeld = false;

  readonly load = this.kv.load;
  readonly loadPrefix = this.kv.loadPrefix;

  set isHeld(isHeld: boolean) {
    this._isHeld = isHeld;
    if (!isHeld) for (const write of this.waiting.splice(0)) write();
  }

  async save(changes: Parameters<Kv["save"]>[0]): Promise<void> {
    if (this._isHeld) await new Promise<void>((resolve) => this.waiting.push(resolve));
    await this.kv.save(changes);
  }
}

/** Leases that the parts allow. */
export const TEST_LEASES_MAX = 2000;

export class EtcdParts {
  readonly store: EtcdStore;
  readonly kvWriter: KvWriter;
  readonly changes: EtcdChanges;
  readonly lessor: Lessor;
  readonly lockQueue: LockQueue;
  nowMs = 0;

  constructor(
    readonly kv = new HeldKv(),
    limits?: HistoryLimits,
  ) {
    const { kv: disk } = this;
    this.kvWriter = new KvWriter(disk, (error) => {
      throw error;
    });
    this.store = new EtcdStore(disk, undefined, limits);
    this.changes = new EtcdChanges(this.store, this.kvWriter);
    const clock = {
      nowMs: () => this.nowMs,
      monotonicMs: () => this.nowMs,
      turnMs: () => this.nowMs,
    };
    const { changes, kvWriter, store } = this;
    const own = { randomU32: () => 7, leasesMax: TEST_LEASES_MAX };
    this.lessor = new Lessor({ kv: disk, store, kvWriter, clock, ...own });
    this.lockQueue = new LockQueue({ changes, lessor: this.lessor, kvWriter, store });
  }

  /** Puts keys as one revision: "a=1", or "a" to delete it. */
  change(...texts: readonly string[]): void {
    for (const text of texts) {
      const [key = "", value] = text.split("=");
      if (value === undefined) this.store.deleteRange(utf8(key), new Uint8Array(0));
      else this.store.put(utf8(key), utf8(value));
    }
    void this.kvWriter.save(this.store.commit());
  }

  /** Resolves when what was changed is on disk, and who waits for it has acted. */
  async settle(): Promise<void> {
    await this.kvWriter.settled();
    for (let turn = 0; turn < 3; turn++) await new Promise((resolve) => setImmediate(resolve));
  }

  /** The content at a revision, as `change` takes it. */
  at(revision: bigint): string {
    const all = Uint8Array.of(0);
    return this.store
      .rangeAt(all, all, revision)
      .map(({ key, value }) => `${utf8Decode(key)}=${utf8Decode(value)}`)
      .join(" ");
  }
}
