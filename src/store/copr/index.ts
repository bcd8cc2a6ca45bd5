/** For storage: plans, statistics and checksums, and what they read from. */
export { DagRun, type RunOptions, type SavedRun } from "./dag/run.js";
export { EvaluationError, PlanError } from "./errors.js";
export type {
  LocalRow,
  OpenPairs,
  PairSource,
  PairSourceOptions,
  ReadLocalRows,
} from "./executors/source.js";
export { type AnalyzeRun, openAnalyze } from "./statistics/analyze.js";
export { ChecksumRun } from "./statistics/checksum.js";
