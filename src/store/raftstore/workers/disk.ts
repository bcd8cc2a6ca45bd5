/**
 * How full the disk of the data directory is, and whether it may be written to. Checked at most
 * once a second: a check is a system call, and the reserve covers what is written in between.
 * Source: tikv components/server/src/common.rs (disk status), components/tikv_util/src/sys/disk.rs.
 */
import { statfsSync } from "node:fs";
import { type Clock, formatSize, type Logger } from "../../../base/index.js";

export interface DiskSpace {
  readonly capacity: number;
  readonly available: number;
}

/**
 * Returns the space on the disk of a directory; injected so that tests can simulate a full disk.
 */
export type StatFs = (path: string) => DiskSpace;

/** Reads the space from the operating system. Throws what `statfs` throws. */
export const realStatFs: StatFs = (path) => {
  const stat = statfsSync(path);
  return { capacity: stat.blocks * stat.bsize, available: stat.bavail * stat.bsize };
};

/** TiKV's DiskUsage. */
export type DiskUsage = "Normal" | "AlmostFull" | "AlreadyFull";

const CHECK_INTERVAL_MS = 1000;
/** The space reported for an engine in memory. */
const MEMORY_SPACE: DiskSpace = { capacity: 2 ** 40, available: 2 ** 40 };
const FULL_MEMORY: DiskSpace = { ...MEMORY_SPACE, available: 0 };

/** Level and text of the log line when the disk enters this state. */
const MESSAGES: Readonly<Record<DiskUsage, readonly ["info" | "warn", string]>> = {
  Normal: ["info", "the disk has room again"],
  AlmostFull: ["warn", "the disk is almost full"],
  AlreadyFull: ["warn", "the disk is full: writes are refused"],
};

export class DiskMonitor {
  private space = MEMORY_SPACE;
  private reported: DiskUsage = "Normal";
  private checkedAtMs = Number.NEGATIVE_INFINITY;

  /**
   * `reserveBytes` (storage.reserve-space): with less free space than half of it, writes are
   * refused; with less than all of it, the disk counts as almost full. An empty `dataDir` means
   * that there is no disk: then writes are refused while the engine holds more than `memoryBytes`.
   */
  constructor(
    private readonly options: {
      readonly dataDir: string;
      readonly reserveBytes: number;
      readonly isReadOnly?: boolean | undefined;
      readonly memoryBytes?: number;
    },
    private readonly deps: {
      readonly clock: Clock;
      readonly statFs: StatFs;
      readonly logger: Logger;
      readonly heldBytes?: () => number;
    },
  ) {}

  /** Returns the space of the disk, at most a second old; logs a change of its state. */
  current(): DiskSpace {
    if (this.options.dataDir === "") return this.inMemory();
    const now = this.deps.clock.turnMs();
    if (now - this.checkedAtMs >= CHECK_INTERVAL_MS) {
      this.space = this.measure();
      this.checkedAtMs = now;
      this.logState();
    }
    return this.space;
  }

  /** Returns how full the disk is; notices freed space within a second. */
  usage(): DiskUsage {
    return this.usageOf(this.current());
  }

  /** Returns a warning to show when the store starts to serve, if writes are refused then. */
  warning(): string | undefined {
    if (this.usage() !== "AlreadyFull") return undefined;
    const { dataDir, reserveBytes } = this.options;
    const { available } = this.current();
    return (
      `writes are refused: the disk of ${dataDir} is full, ${available} bytes are free, ` +
      `writes need ${reserveBytes / 2} (half of storage.reserve-space)`
    );
  }

  /** Returns why writes are refused, if no disk is the reason. */
  reason(): string | undefined {
    const { dataDir, memoryBytes = 0 } = this.options;
    if (dataDir !== "") return undefined;
    return (
      `the store in memory holds more than storage.in-memory-capacity, ${formatSize(memoryBytes)}, with the old ` +
      "versions that GC has yet to remove; raise it, lower gc.life-time and gc.run-interval, or use a directory"
    );
  }

  private measure(): DiskSpace {
    try {
      return this.deps.statFs(this.options.dataDir);
    } catch (error) {
      // The engine's next sync finds that the directory has gone, and says what that means.
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return this.space;
      throw error;
    }
  }

  /** Looks at each call, because nothing is in reserve. */
  private inMemory(): DiskSpace {
    const { memoryBytes = Number.POSITIVE_INFINITY } = this.options;
    const space = (this.deps.heldBytes?.() ?? 0) > memoryBytes ? FULL_MEMORY : MEMORY_SPACE;
    if (space === this.space) return space;
    this.space = space;
    if (space === MEMORY_SPACE) this.deps.logger.info("the store in memory has room again");
    else this.deps.logger.warn("writes are refused", { reason: this.reason() });
    return space;
  }

  private logState(): void {
    const usage = this.usageOf(this.space);
    if (usage === this.reported) return;
    this.reported = usage;
    const [level, message] = MESSAGES[usage];
    const { dataDir, reserveBytes } = this.options;
    const { available } = this.space;
    this.deps.logger[level](message, { path: dataDir, available, reserve_space: reserveBytes });
  }

  private usageOf({ available }: DiskSpace): DiskUsage {
    const { reserveBytes } = this.options;
    if (available <= reserveBytes / 2) return "AlreadyFull";
    return available <= reserveBytes ? "AlmostFull" : "Normal";
  }

  /**
   * Returns whether a write must be refused. Deletes (`frees`) make room, so they may use three
   * quarters of the space that is closed to other writes; the rest stays for the log that they
   * need.
   */
  refuses(frees: boolean): boolean {
    // A read-only store resolves the locks that readers meet in memory, and must acknowledge no new data.
    if (this.options.isReadOnly) return !frees;
    if (this.usage() !== "AlreadyFull") return false;
    if (this.options.dataDir === "") return !frees;
    return !frees || this.current().available <= this.options.reserveBytes / 8;
  }
}
