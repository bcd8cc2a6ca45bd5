/**
 * How a request to the coprocessor fails. The three kinds are answered in three places, and clients
 * act on the place: a plan that cannot be built, a value that cannot be computed, data that cannot be
 * read. They are thrown, since they end a request from deep inside an expression; the request's
 * handler catches them.
 */

/** A plan that this store cannot run: `other_error`. The message is for users. */
export class PlanError extends Error {}

/** MySQL's and TiDB's error numbers that expressions use. */
export const ERROR = {
  badNull: 1048,
  unknown: 1105,
  regexp: 1139,
  truncatedWrongValue: 1292,
  dataTruncated: 1265,
  unknownTimeZone: 1298,
  invalidCharacter: 1300,
  packetTooLarge: 1301,
  divisionByZero: 1365,
  dataTooLong: 1406,
  precisionBelowScale: 1427,
  datetimeOverflow: 1441,
  wrongParameters: 1583,
  zlibData: 1259,
  outOfRange: 1690,
  cannotConvertString: 3854,
} as const;

/** An expression that has no value: `SelectResponse.error`. */
export class EvaluationError extends Error {
  constructor(
    readonly code: number,
    message: string,
  ) {
    super(message);
  }
}

/** Returns the error of a result that its type cannot hold; `operation` shows the values. */
export function outOfRange(type: string, operation: string): EvaluationError {
  return new EvaluationError(ERROR.outOfRange, `${type} value is out of range in '${operation}'`);
}

/** Returns the error of stored bytes that do not decode. */
export function corrupted(what: string): EvaluationError {
  return new EvaluationError(10000, `Data is corrupted, ${what}`);
}
