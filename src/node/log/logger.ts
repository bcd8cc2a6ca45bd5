/**
 * The process's logger: pino behind the Logger interface, TiKV's text format or JSON, with a rate
 * limit per message so that one fault cannot fill the disk.
 */
import { type Logger as Pino, pino } from "pino";
import type { LogLevel, LogOptions } from "../../base/config/index.js";
import { type Clock, type LogFields, type Logger, TikvError, toHex, withoutClusterSecrets } from "../../base/index.js";
import { openLogSink } from "./file.js";
import { formatTime, textLine } from "./format.js";
import { errorText, withoutKeys } from "./redaction.js";

/**
 * Lines of one message within one second. Further ones are counted, and the next line reports how
 * many. A guess.
 */
export const LINES_PER_SECOND_MAX = 100;
/** Messages are constants, so there are few; the bound only protects against a mistake. */
const MESSAGES_MAX = 1024;

export interface RootLogger extends Logger {
  setLevel(level: LogLevel): void;
  /** Reopens the log file (SIGHUP), or logs why it cannot. */
  reopen(): void;
}

export interface ProcessLogger extends RootLogger {
  /** Returns a logger into the same log whose level changes apart from this one's. */
  fork(): RootLogger;
  /** Returns how many lines could not be written. */
  linesDropped(): number;
}

interface Window {
  startMs: number;
  lines: number;
  suppressed: number;
}

/** Counts lines per message and second. */
class LineLimit {
  private readonly windows = new Map<string, Window>();
  private readonly clock: Clock;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Returns how many lines were suppressed before this one, or -1 if this one is suppressed. */
  admit(message: string): number {
    const now = this.clock.monotonicMs();
    const window = this.windows.get(message);
    if (window === undefined) {
      if (this.windows.size >= MESSAGES_MAX) this.windows.clear();
      this.windows.set(message, { startMs: now, lines: 1, suppressed: 0 });
      return 0;
    }
    if (now - window.startMs >= 1000) {
      const { suppressed } = window;
      window.startMs = now;
      window.lines = 1;
      window.suppressed = 0;
      return suppressed;
    }
    if (window.lines >= LINES_PER_SECOND_MAX) {
      window.suppressed++;
      return -1;
    }
    window.lines++;
    return 0;
  }
}

function plainFields(fields: LogFields): Record<string, unknown> {
  const out: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(fields)) {
    if (typeof value === "bigint") out[key] = value.toString();
    else if (value instanceof Uint8Array) out[key] = toHex(value).toUpperCase();
    else if (value instanceof Error) out[key] = errorText(value);
    else out[key] = value;
  }
  return out;
}

const RANKS: Readonly<Record<LogLevel, number>> = { debug: 0, info: 1, warn: 2, error: 3 };

/** `lowest` is shared by a logger and all its children, so that a new level reaches those that exist. */
function wrap(line: Pino, limit: LineLimit, lowest: { readonly rank: number }): Logger {
  const at =
    (level: LogLevel) =>
    (message: string, fields?: LogFields, error?: unknown): void => {
      if (RANKS[level] < lowest.rank) return;
      const suppressed = limit.admit(message);
      if (suppressed < 0) return;
      const all = fields === undefined ? {} : plainFields(fields);
      if (error !== undefined) all.error = errorText(error);
      if (suppressed > 0) all.lines_suppressed = suppressed;
      line[level](all, message);
    };
  return {
    debug: at("debug"),
    info: at("info"),
    warn: at("warn"),
    error: at("error"),
    child: (fields) => wrap(line.child(plainFields(fields)), limit, lowest),
  };
}

/** Opens the log. Errs with RUTILE:Log:File when the file cannot be opened. */
export function createLogger(options: LogOptions, clock: Clock, redactKeys = true): ProcessLogger {
  const sink = openLogSink(options, clock);
  const write = (json: string): void =>
    sink.write(withoutClusterSecrets(options.format === "json" ? json : textLine(json)));
  // Collectors of JSON logs expect ISO 8601; the text format has TiKV's notation.
  const time = options.format === "json" ? (ms: number) => new Date(ms).toISOString() : formatTime;
  const line = pino(
    {
      level: "debug",
      base: null,
      messageKey: "message",
      timestamp: options.timestamps ? () => `,"time":"${time(clock.nowMs())}"` : false,
      formatters: { level: (label) => ({ level: label.toUpperCase() }) },
    },
    { write },
  );
  const limit = new LineLimit(clock);
  // What the log says about itself shows at every level.
  const own = wrap(line, limit, { rank: RANKS.warn });
  sink.lines.onRecovery = (lines) => own.warn("log lines were dropped", { lines });
  const reopen = (): void => {
    try {
      sink.reopen();
    } catch (error) {
      if (!(error instanceof TikvError)) throw error;
      own.error("logging continues in the old file until the new file opens", {}, error);
    }
  };
  const fork = (): RootLogger => {
    const lowest = { rank: RANKS[options.level] };
    const logger = wrap(line, limit, lowest);
    return {
      ...(redactKeys ? withoutKeys(logger) : logger),
      setLevel: (level) => {
        lowest.rank = RANKS[level];
      },
      reopen,
    };
  };
  return { ...fork(), fork, linesDropped: () => sink.lines.dropped };
}
