/** What a request lets its expressions do: which problems are warnings, and how they are collected. */
import type { TimeZone } from "../datum/zone.js";
import { ERROR, EvaluationError } from "../errors.js";

/** Bits of DAGRequest.flags that expressions obey. */
const FLAG = {
  ignoreTruncate: 1,
  truncateAsWarning: 2,
  inInsert: 8,
  inUpdateOrDelete: 16,
  inSelect: 32,
  overflowAsWarning: 64,
  inLoadData: 1024,
} as const;

export interface Warning {
  readonly code: number;
  readonly message: string;
}

export interface EvalOptions {
  readonly flags: number;
  readonly zone: TimeZone;
  /** Warnings that are kept; all are counted. */
  readonly warningsMax: number;
  /** Digits that a quotient has more than its dividend. */
  readonly divPrecisionIncrement: number;
  /** The store's clock in microseconds since 1970, for SYSDATE and for times without a date. */
  readonly nowMicros: () => number;
  /** Returns random bytes. */
  readonly random: (size: number) => Uint8Array;
}

export class EvalContext {
  readonly warnings: Warning[] = [];
  warningCount = 0;
  /** Whether a value depended on the clock or on chance. */
  isVolatile = false;

  constructor(private readonly options: EvalOptions) {}

  get zone(): TimeZone {
    return this.options.zone;
  }
  get divPrecisionIncrement(): number {
    return this.options.divPrecisionIncrement;
  }
  get nowMicros(): number {
    this.isVolatile = true;
    return this.options.nowMicros();
  }

  random(size: number): Uint8Array {
    this.isVolatile = true;
    return this.options.random(size);
  }

  /** Whether the statement changes rows. */
  get inWrite(): boolean {
    return this.has(FLAG.inInsert | FLAG.inUpdateOrDelete);
  }

  /** Whether negative text becomes a large unsigned number, and not an error. */
  get inSelect(): boolean {
    return this.has(FLAG.inSelect);
  }

  /** Whether a negative number becomes 0 as an unsigned one, and does not keep its bits. */
  get clipsToZero(): boolean {
    return this.has(FLAG.inInsert | FLAG.inLoadData);
  }

  warn(code: number, message: string): void {
    this.warningCount++;
    if (this.warnings.length < this.options.warningsMax) this.warnings.push({ code, message });
  }

  /** Reports a value that lost something on its way into a type. */
  truncated(code: number, message: string): void {
    if (this.has(FLAG.ignoreTruncate)) return;
    if (!this.has(FLAG.truncateAsWarning)) throw new EvaluationError(code, message);
    this.warn(code, message);
  }

  /** Reports a value that a cast had to clamp. */
  overflowed(error: EvaluationError): void {
    if (!this.has(FLAG.overflowAsWarning)) throw error;
    this.warn(error.code, error.message);
  }

  /** Reports a division by zero, whose result is NULL. */
  dividedByZero(): null {
    if (!this.inWrite) this.warn(ERROR.divisionByZero, "Division by 0");
    return null;
  }

  /** Reports a text or a number that is no time; the result is NULL. */
  invalidTime(value: { toString(): string }, what = "datetime"): null {
    this.warn(ERROR.truncatedWrongValue, `Incorrect ${what} value: '${value}'`);
    return null;
  }

  private has(flag: number): boolean {
    return (this.options.flags & flag) !== 0;
  }
}
