/** Values on their way to another thread. A message keeps the fields of an object, but not its class. */
import { Decimal } from "./decimal.js";
import { Time } from "./time.js";
import type { Value } from "./value.js";

/** Returns values for a message. Bytes are copied, since a view would take its whole buffer along. */
export function saveValues(values: readonly Value[]): Value[] {
  return values.map((value) => (value instanceof Uint8Array ? new Uint8Array(value) : value));
}

/** Returns the values that a message has brought, with their classes. */
export function restoreValues(values: readonly Value[]): Value[] {
  return values.map((value) => {
    if (value === null || typeof value !== "object" || value instanceof Uint8Array) return value;
    if ("core" in value) return new Time(value.core, value.micro, value.kind, value.fsp);
    return new Decimal(value.unscaled, value.frac, value.shownFrac, value.intDigitsMax);
  });
}
