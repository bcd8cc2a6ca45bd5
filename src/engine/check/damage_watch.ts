/**
 * Finds the damage on which a compaction of the bundled engine has failed. The binding would repeat that compaction
 * silently until writes stall, whereas librocksdb refuses the next write. RocksDB only counts such failures, and a
 * full disk counts too. So the tables are verified when the count grows.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { rethrowAssertion, TikvError } from "../../base/index.js";
import { parseTableList, tablePath } from "../tables/files.js";
import { checkTable } from "./table_check.js";

const LOOK_EVERY_MS = 1000;
/** While a disk stays full, verifying takes at most a small share of the time. */
const REST_PER_WORK = 20;

export class DamageWatch {
  private failures = 0;
  private nextLookMs = 0;
  private isStopped = false;
  private damage: TikvError | undefined;

  constructor(
    private readonly directory: string,
    private readonly property: (name: string) => string,
  ) {}

  /** Must be called before each write. Throws RUTILE:Engine:Corruption once damage is found. */
  check(): void {
    if (this.damage !== undefined) throw this.damage;
    const nowMs = performance.now();
    if (nowMs < this.nextLookMs) return;
    this.nextLookMs = nowMs + LOOK_EVERY_MS;
    const failures = Number(this.property("rocksdb.background-errors"));
    if (failures > this.failures) void this.verify(nowMs);
    this.failures = failures;
  }

  /** Ends a verification in progress, because the database closes. */
  stop(): void {
    this.isStopped = true;
  }

  private async verify(startedMs: number): Promise<void> {
    this.nextLookMs = Number.POSITIVE_INFINITY;
    for (const { number } of parseTableList(this.property("rocksdb.sstables"))) {
      await nextTurn();
      if (this.isStopped) return;
      try {
        checkTable(tablePath(this.directory, number));
      } catch (error) {
        rethrowAssertion(error);
        // Another compaction may have removed the file.
        if (!(error instanceof TikvError)) continue;
        this.damage = error;
        return;
      }
    }
    this.nextLookMs = startedMs + REST_PER_WORK * (performance.now() - startedMs);
  }
}
