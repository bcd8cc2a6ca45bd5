/** The messages between the benches, their loader process and their store process. */
import type { EngineBinding } from "../../../src/engine/index.js";

/** "txnGet", "txnBatchGet", "txnScan": reads at a timestamp; "onePc": a Put by one phase. */
export type LoadKind = "get" | "put" | "scan" | "txnGet" | "txnBatchGet" | "txnScan" | "onePc";

/** The engine and data of a store process. */
export interface StoreJob {
  readonly binding: EngineBinding;
  readonly path: string;
  readonly keys: number;
  readonly valueBytes: number;
  readonly blockCacheBytes: number;
  readonly writeBufferBytes: number;
  /** Whether to compact after loading, so that reads use one sorted run and no memtable. */
  readonly compact: boolean;
  /** Whether to store the same keys and values as committed versions, too. */
  readonly versions: boolean;
  /** Rows of sysbench's table to store besides; all is compacted then. */
  readonly tableRows: number;
}

/** Result of multi-gets inside a store process, without the server. */
export interface MultiGet {
  readonly perSecond: number;
  readonly cpuUs: number;
  readonly hash: string;
}

export interface LoadJob {
  readonly port: number;
  readonly path: string;
  readonly kind: LoadKind;
  readonly keys: number;
  /** Commands per message. */
  readonly perMessage: number;
  /** Keys per txnBatchGet. */
  readonly perCommand: number;
  /** Messages in flight on each connection. */
  readonly window: number;
  readonly connections: number;
  readonly seconds: number;
  /** Whether the server is the echo server, whose answers have no result to hash. */
  readonly echo: boolean;
  /** First timestamp of onePc; its low 28 bits are 0. */
  readonly tsBase: string;
  readonly clusterId: string;
  readonly regionId: string;
  readonly confVer: string;
  readonly version: string;
  readonly peerId: string;
  readonly storeId: string;
}

export interface LoadResult {
  /** Commands, or rows of a scan. */
  readonly perSecond: number;
  readonly responses: number;
  /** Share of failed commands in the sampled answers; for transactional loads only. */
  readonly refusedShare: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly loaderCpuUs: number;
  readonly hash: string;
}
