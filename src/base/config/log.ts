/** The log keys, which TiKV and PD share. */
import { MIB } from "../index.js";
import { bool, int, newFile, oneOf, online } from "./schema.js";

const LOG_LEVELS = ["debug", "info", "warn", "error"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/** Fields of `[log]` and `[log.file]`. */
export const LOG_FIELDS = {
  "log.level": online(
    oneOf(LOG_LEVELS, "info", "Minimum log level. Without a log file, the default of rutile start is warn.", {
      aliases: { warning: "warn", critical: "error", fatal: "error" },
    }),
  ),
  "log.format": oneOf(["text", "json"], "text", "TiKV's unified log format, or JSON lines."),
  "log.enable-timestamp": bool(true, "Whether log lines begin with a timestamp."),
  "log.file.filename": newFile("Log file; empty writes to stderr. SIGHUP reopens it."),
  "log.file.max-size": int(300, 1, 4096, "Size in MiB at which the log file is rotated."),
  "log.file.max-days": int(0, 0, 36_500, "Days after which rotated files are removed; 0 = never."),
  "log.file.max-backups": int(0, 0, 100_000, "Number of rotated files to keep; 0 = all."),
} as const;

/** What the logger needs. */
export interface LogOptions {
  readonly level: LogLevel;
  readonly format: "text" | "json";
  readonly timestamps: boolean;
  /** Empty = stderr. */
  readonly filename: string;
  readonly maxSizeBytes: number;
  readonly maxDays: number;
  readonly maxBackups: number;
}

type LogValues = {
  readonly [K in keyof typeof LOG_FIELDS]: (typeof LOG_FIELDS)[K]["defaultValue"];
};

/** Returns the options of the logger. */
export function logOptions(values: LogValues): LogOptions {
  return {
    level: values["log.level"],
    format: values["log.format"],
    timestamps: values["log.enable-timestamp"],
    filename: values["log.file.filename"],
    maxSizeBytes: values["log.file.max-size"] * MIB,
    maxDays: values["log.file.max-days"],
    maxBackups: values["log.file.max-backups"],
  };
}
