/** What `up` tells about its cluster. */
import type { ReadyInfo } from "../process/ready_file.js";

/**
 * Content of the ready file of `up`: that of `start` for the first store, and a list of all stores.
 */
export interface UpInfo extends ReadyInfo {
  readonly stores: readonly UpStore[];
  /** Only with several PDs. */
  readonly pds?: readonly { readonly name: string; readonly pid: number; readonly pd: string }[];
  /** host:port of the control server; null without --test-api. */
  readonly test_api: string | null;
}

export interface UpStore {
  readonly name: string;
  /** What PD and `ctl` call it; known once the store has registered. */
  readonly id?: number;
  readonly pid: number;
  /** Address that clients connect to. */
  readonly store: string;
  readonly status: string | null;
  /** Empty with --memory. */
  readonly data_dir: string;
}
