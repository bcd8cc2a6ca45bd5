/** `[split]`: TiKV's keys for splits by load. Two scores and the ratio have other defaults than in TiKV. */
import { float, int, online } from "./schema.js";

export const SPLIT_FIELDS = {
  "split.region-cpu-overload-threshold-ratio": online(
    float(0.8, 0, 1, "Share of its time for which a store's event loop is busy before a split by load; 0 = never."),
  ),
  "split.qps-threshold": online(
    int(3000, 0, Number.MAX_SAFE_INTEGER, "Keys per second that a Region serves before a split by load."),
  ),
  "split.byte-threshold": online(
    int(31_457_280, 0, Number.MAX_SAFE_INTEGER, "Bytes per second that count as much as qps-threshold."),
  ),
  "split.split-balance-score": online(
    float(0.75, 0, 1, "Maximum difference between the loads on both sides of a split key, as a share of their sum."),
  ),
  "split.split-contained-score": online(
    float(0.02, 0, 1, "Maximum share of the load, and of the commits, that spans a split key."),
  ),
} as const;
