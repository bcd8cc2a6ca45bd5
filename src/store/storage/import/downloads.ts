/**
 * Restores from files. BR sends a Download to every replica of a region, and then an Ingest to its leader.
 * TiKV keeps a rewritten file on each store in between. Here a Download reads and checks the file, and keeps
 * only the request. At the Ingest the leader reads the file again, and replicates its entries through the
 * log. So no store has files to clean up, at the price of one more read of the backup.
 *
 * An Ingest is many log entries, and one that breaks off leaves a part of them. BR then repeats the file,
 * which writes the same records again. Source: tikv src/import/{sst_service,ingest}.rs.
 */

import { type Clock, compareBytes, equalBytes, type KeyRange, type Logger, ok, toHex } from "../../../base/index.js";
import type { ThreadPool } from "../../../engine/index.js";
import { API_VERSION } from "../../../format/codec/index.js";
import { epochNotMatch, type RegionEpoch, regionNotFound, STALE } from "../../../format/region/index.js";
import type { Download, Downloaded } from "../../br/index.js";
import { RateLimiter } from "../../jobs/index.js";
import type { ReadDelegate, RegionRouter, RequestHeader } from "../../raftstore/index.js";
import { apiVersionName } from "../../raw/index.js";
import { busyFailure, type Failure, keyFailure, regionFailure } from "../errors.js";
import type { StorageOptions } from "../options.js";
import { keysFailure } from "../region/key_check.js";
import type { Caller, Reply } from "../request.js";
import type { JobHost } from "../threads/file_jobs.js";
import type { FileMetrics } from "../threads/file_metrics.js";
import { FileThreads } from "../threads/files.js";
import { type LoadDeps, type LoadGuard, loadBatchBytes, passRawTs, writeLoad } from "./load_writer.js";

/** What an import_sstpb.SSTMeta says of a file. */
export interface SstMeta extends RegionEpoch {
  readonly uuid: Uint8Array;
  readonly cf: string;
  readonly regionId: number;
  /** An empty bound says nothing. */
  readonly range: KeyRange;
  readonly apiVersion: number;
}

export interface DownloadsDeps extends LoadDeps {
  readonly router: RegionRouter;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly threads: ThreadPool;
  readonly fileMetrics: FileMetrics;
}

interface Kept {
  readonly download: Download;
  readonly found: Downloaded;
  readonly cancelExpiry: () => void;
}

/** Downloads that are remembered, and for how long. BR downloads a forgotten one again. */
const KEPT_MAX = 4096;
const KEPT_MS = 3600_000;
/** Writes of one Ingest that are under way together, so that reading and replicating overlap. */
const WRITES_AHEAD = 4;

function idOf({ cf, regionId, uuid }: SstMeta): string {
  return `${toHex(uuid)} ${regionId} ${cf}`;
}

/** Whether entries that are read for an Ingest are still within what the Download found and checked. */
function isWithin(found: Downloaded, checked: Downloaded): boolean {
  return (
    equalBytes(found.firstKey, checked.firstKey) &&
    compareBytes(found.lastKey, checked.lastKey) <= 0 &&
    found.newestRawTs <= checked.newestRawTs &&
    (checked.hasOtherKeys || !found.hasOtherKeys) &&
    (checked.hasProgramKeys || !found.hasProgramKeys)
  );
}

export class Downloads {
  /** Oldest first. */
  private readonly kept = new Map<string, Kept>();
  private readonly threads: FileThreads;
  private limit: RateLimiter;
  private limitEndsMs = Number.POSITIVE_INFINITY;

  constructor(
    private readonly options: StorageOptions,
    private readonly deps: DownloadsDeps,
  ) {
    this.threads = new FileThreads(deps.threads, () => options.backup.importThreads, options.backup.allowed);
    this.limit = new RateLimiter(0, deps);
  }

  /** Limits the bytes that this store reads from backups in a second. In both arguments, 0 is no limit. */
  setSpeedLimit(bytesPerSecond: number, ttlMs: number): void {
    this.limit = new RateLimiter(bytesPerSecond, this.deps);
    this.limitEndsMs = ttlMs === 0 ? Number.POSITIVE_INFINITY : this.deps.clock.monotonicMs() + ttlMs;
  }

  /** Checks the part of a file that belongs into a region, and remembers it unless it is empty. */
  async download(meta: SstMeta, asked: Download, caller: Caller): Promise<Reply<Downloaded>> {
    // BR names the end of the region as the inclusive end of the range, but that key is the next region's.
    const regionEnd = this.deps.router.delegate(meta.regionId)?.region.endKey;
    const endsRegion = regionEnd !== undefined && equalBytes(regionEnd, asked.range.end);
    const download = endsRegion ? { ...asked, isEndExclusive: true } : asked;
    const read = this.counted("download", await this.read(download, caller));
    if (read.ok && read.value.entries > 0) this.keep(idOf(meta), download, read.value);
    return read;
  }

  /** Writes downloads, after all of them have passed their checks. */
  async ingest(header: RequestHeader, metas: readonly SstMeta[], caller: Caller): Promise<Reply<void>> {
    const peer = this.deps.kv.check(header);
    if (!peer.ok) return peer;
    const files: Kept[] = [];
    for (const meta of metas) {
      const checked = this.check(meta, peer.value);
      if (!checked.ok) return checked;
      files.push(checked.value);
    }
    // A write record without its long value would read as damage, so the values go first.
    files.sort((a, b) => a.download.cf.localeCompare(b.download.cf));
    for (const file of files) {
      const written = this.counted("ingest", await this.write(header, file, caller));
      if (!written.ok) return written;
    }
    for (const meta of metas) this.forget(idOf(meta));
    return ok(undefined);
  }

  /** Ends what is under way soon, and refuses the rest. */
  close(): void {
    this.threads.close();
    for (const id of [...this.kept.keys()]) this.forget(id);
  }

  stop(): Promise<void> {
    return this.threads.stop();
  }

  private keep(id: string, download: Download, found: Downloaded): void {
    this.forget(id);
    if (this.threads.isClosed) return;
    const cancelExpiry = this.deps.timers.after(KEPT_MS, () => this.forget(id));
    this.kept.set(id, { download, found, cancelExpiry });
    const [oldest = id] = this.kept.keys();
    if (this.kept.size > KEPT_MAX) this.forget(oldest);
  }

  private forget(id: string): void {
    this.kept.get(id)?.cancelExpiry();
    this.kept.delete(id);
  }

  private check(meta: SstMeta, peer: ReadDelegate): Reply<Kept> {
    const { region } = peer;
    const file = this.kept.get(idOf(meta));
    if (file === undefined) return regionFailure(notHere(meta));
    if (meta.regionId !== region.id) return regionFailure(regionNotFound(meta.regionId));
    if (meta.version !== region.version || meta.confVer !== region.confVer) {
      return regionFailure(epochNotMatch(meta, region));
    }
    const { firstKey, lastKey } = file.found;
    const named = [meta.range.start, meta.range.end].filter(({ length }) => length > 0);
    const outside = keysFailure([...named, firstKey, lastKey], peer);
    return outside ?? this.versionFailure(meta, file) ?? ok(file);
  }

  /** TiKV's rule. A BR that knows no API versions says V1 also for pairs that have an expiry. */
  private versionFailure({ apiVersion }: SstMeta, { download, found }: Kept): Failure | undefined {
    const own = this.options.apiVersion;
    if (apiVersion === own || (apiVersion === API_VERSION.V1 && own === API_VERSION.V1TTL)) return;
    const losesTtl = apiVersion === API_VERSION.V1TTL && own === API_VERSION.V1;
    if (!losesTtl && !found.hasOtherKeys) return undefined;
    return keyFailure(
      `${download.name} is of API version ${apiVersionName(apiVersion)}, this store has ` +
        `${apiVersionName(own)}; restore it into a cluster with its storage.api-version and enable-ttl`,
    );
  }

  private async write(header: RequestHeader, file: Kept, caller: Caller): Promise<Reply<Downloaded>> {
    const { download, found: checked } = file;
    const prepared = await passRawTs(this.deps, checked.newestRawTs);
    if (!prepared.ok) return prepared;
    const changed = keyFailure(`${download.name} has changed since it was downloaded`);
    const run = { apiVersion: this.options.apiVersion, header, caller, series: {} };
    const underWay: Promise<void>[] = [];
    let failure: Failure | undefined;
    const read = await this.read(download, caller, async (records, found) => {
      if (!isWithin(found, checked)) failure ??= changed;
      if (failure !== undefined) throw new Error("the ingestion has failed");
      const written = writeLoad(this.deps, run, records, this.guardOf(file)).then((reply) => {
        if (!reply.ok) failure ??= reply;
      });
      if (underWay.push(written) >= WRITES_AHEAD) await underWay.shift();
    });
    await Promise.all(underWay);
    if (failure !== undefined || !read.ok) return failure ?? read;
    const isWhole = read.value.entries === checked.entries && read.value.bytes === checked.bytes;
    return isWhole ? read : changed;
  }

  /** A file does not say which client wrote its data. TiDB's keys are the only ones that cannot be those of open(). */
  private guardOf({ download, found }: Kept): LoadGuard | undefined {
    if (this.options.apiVersion !== API_VERSION.V1) return undefined;
    if (download.isRaw) return "obeys";
    return found.hasProgramKeys ? "raises" : undefined;
  }

  /** Reads a download in a thread; with `write`, it passes the entries on in batches. */
  private async read(download: Download, caller: Caller, write?: JobHost["write"]): Promise<Reply<Downloaded>> {
    const { threads } = this;
    const pace = async (bytes: number): Promise<void> => {
      const { limit } = this;
      const isLifted = (): boolean => limit !== this.limit || this.deps.clock.monotonicMs() >= this.limitEndsMs;
      await limit.take(bytes, () => isLifted() || caller.cancelled || threads.isClosed);
    };
    const job = { kind: "download", download, storeVersion: this.options.apiVersion } as const;
    const outcome = await threads.withThread(caller, (run) =>
      write === undefined
        ? run(job, { pace })
        : run({ batchBytes: loadBatchBytes(this.options), ...job }, { pace, write }),
    );
    if (outcome?.ok === true) return outcome;
    if (threads.isClosed) return busyFailure("the store is stopping");
    return outcome === undefined ? busyFailure("too many downloads wait") : keyFailure(outcome.error);
  }

  private counted(type: "download" | "ingest", reply: Reply<Downloaded>): Reply<Downloaded> {
    const { fileMetrics, logger } = this.deps;
    if (reply.ok) fileMetrics.onImported(type, reply.value.bytes);
    else {
      fileMetrics.onImportError(type);
      if (reply.error.type === "key") logger.warn(`${type} failed`, { cause: reply.error.message });
    }
    return reply;
  }
}

/** A loader that gets this error sends its file again. */
function notHere({ uuid }: SstMeta): typeof STALE {
  return { ...STALE, message: `sst ${toHex(uuid)} was not written through this store` };
}
