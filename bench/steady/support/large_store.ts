/** A store that holds far more than its caches, and the background jobs that go through all its data. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { EMPTY_BYTES } from "../../../src/base/index.js";
import { fromBigInt } from "../../../src/format/pb/index.js";
import { type LocatedRegion, openChannel, PdClient } from "../../../src/pd_client/index.js";
import { mustPd } from "../../../src/tools/import_export/pd_retry.js";
import { backupCall, filesOf, responsesOf } from "../../../test/support/backup/rig.js";
import { runCtl } from "../../../test/support/client/ctl.js";
import { freePort } from "../../../test/support/free_ports.js";
import type { Ready, Rutile } from "../../../test/support/process/rutile.js";
import { usageOf } from "../../server/support/processes.js";
import type { MemberProcesses } from "./members.js";

const POLL_MS = 500;
const REGIONS = 16;
/** A store that takes less of a core has no flush or compaction left. */
const IDLE_SHARE = 0.1;
/** BR's default. */
const ZSTD = 3;

/** The data stays in one Region until `split`. The caches are small, so that they can be filled first. */
const CONFIG = {
  RUTILE_COPROCESSOR_REGION_SPLIT_SIZE: "1TiB",
  RUTILE_COPROCESSOR_BATCH_SPLIT_LIMIT: `${2 * REGIONS}`,
  RUTILE_RAFTSTORE_SPLIT_REGION_CHECK_TICK_INTERVAL: "1s",
  RUTILE_GC_POLL_INTERVAL: "1s",
  RUTILE_STORAGE_BLOCK_CACHE_CAPACITY: "64MiB",
  RUTILE_IN_MEMORY_ENGINE_CAPACITY: "64MiB",
};

export class LargeStore {
  private readonly pd: PdClient;
  private port: number | undefined;
  private process!: Rutile;
  private ready!: Ready;

  constructor(
    private readonly members: MemberProcesses,
    private readonly pdAddress: string,
  ) {
    this.pd = new PdClient({ endpoints: [pdAddress], requestTimeoutMs: 60_000 });
  }

  /** Throws if the store has ended. */
  readonly usage = (): ReturnType<typeof usageOf> => usageOf(this.process.child.pid);

  /** A memtable that is still filling would pass for growth, but a small one would make loading slow. */
  async start(memtable = "128MiB"): Promise<void> {
    this.port ??= await freePort();
    this.process = this.spawn("large", this.port, [], {
      RUTILE_ROCKSDB_DEFAULTCF_WRITE_BUFFER_SIZE: memtable,
    });
    this.ready = await this.process.ready();
  }

  async stop(): Promise<void> {
    const { code } = await this.process.stop();
    if (code !== 0) throw new Error(`the store did not stop cleanly: ${this.process.stderr}`);
  }

  close(): void {
    this.pd.close();
  }

  /** Waits until the store has nothing to do. */
  settle(): Promise<void> {
    let lastUs = this.usage().cpuUs;
    return this.until(async () => {
      const usedUs = this.usage().cpuUs - lastUs;
      lastUs += usedUs;
      return usedUs < IDLE_SHARE * POLL_MS * 1000;
    });
  }

  async split(storedBytes: number): Promise<void> {
    const size = `coprocessor.region-split-size=${Math.floor(storedBytes / REGIONS)}B`;
    await this.ctl("config", "set", "--store", "all", size);
    await this.until(async () => (await this.regions()).length >= REGIONS - 1);
  }

  async timestamp(): Promise<bigint> {
    return mustPd(await this.pd.getTimestamps(1));
  }

  async collectGarbage(safePoint: bigint): Promise<void> {
    mustPd(await this.pd.advanceTxnSafePoint(safePoint));
    mustPd(await this.pd.advanceGcSafePoint(safePoint));
    await this.until(async () => {
      const answer = await fetch(`http://${this.ready.status}/txn`);
      const { gc } = (await answer.json()) as { gc: { safe_point: string } };
      return gc.safe_point === `${safePoint}`;
    });
  }

  /** Sends what BR sends for a full backup. */
  async backUp(ts: bigint): Promise<void> {
    const channel = openChannel(this.ready.store as string);
    const storageBackend = { local: { path: join(this.members.directory, "backup") } };
    const request = { storageBackend, endVersion: fromBigInt(ts), compressionType: ZSTD };
    filesOf(await responsesOf(backupCall(channel, request)).finally(() => channel.close()));
  }

  /** The new store stands for another machine, so it gets only the processor time that is left. */
  async replicate(): Promise<void> {
    await this.ctl("scheduler", "pause", "all", "86400");
    const { store } = await this.spawn("new", 0, ["nice", "-n", "19"]).ready();
    const added = mustPd(await this.pd.getAllStores()).find(({ address }) => address === store);
    // PD's default of 15 replicas a minute would leave the sender idle between them.
    await this.ctl("store", "limit", `${added?.id}`, "600");
    const isCopied = ({ peers, pendingPeerIds }: LocatedRegion): boolean =>
      peers.filter(({ role }) => role === 0).length === 2 && pendingPeerIds.length === 0;
    await this.until(async () => (await this.regions()).every(isCopied));
  }

  private spawn(name: string, port: number, under: readonly string[], env = {}): Rutile {
    const addresses = ["--addr", `127.0.0.1:${port}`, "--status-addr", "127.0.0.1:0"];
    const args = ["store", "--pd-endpoints", this.pdAddress, ...addresses];
    return this.members.spawn(name, args, { env: { ...CONFIG, ...env }, under });
  }

  private async regions(): Promise<LocatedRegion[]> {
    return mustPd(await this.pd.scanRegions(EMPTY_BYTES, EMPTY_BYTES, 0));
  }

  private async ctl(...args: string[]): Promise<void> {
    const { code, error } = await runCtl("--pd", this.pdAddress, "--timeout", "60", ...args);
    if (code !== 0) throw new Error(error);
  }

  /** A job takes as long as the data is large, so this wait has no limit. */
  private async until(holds: () => Promise<boolean>): Promise<void> {
    do await sleep(POLL_MS);
    while (!(await holds()));
  }
}
