/** Looks into the generated protocol. */
import { SERVICES } from "#pb/services.js";
import type { ServiceName } from "../../src/format/pb/index.js";

const MAP_KEY_DIGITS = /^(?:0|[1-9][0-9]*)$/;

/** Returns the names of all services, in the order of the .proto files. */
export function serviceNames(): ServiceName[] {
  return Object.keys(SERVICES) as ServiceName[];
}

/**
 * Returns the entries of a map field with u64 keys. Decoders name a property by the eight bytes of
 * its key, low byte first; messages to encode by its digits. (A key whose eight bytes are all digits, above
 * 3.4e18, cannot be told apart; no id comes near.)
 */
export function u64MapEntries<T>(map: { readonly [key: string]: T }): [bigint, T][] {
  return Object.entries(map).map(([name, value]) => {
    if (MAP_KEY_DIGITS.test(name)) return [BigInt(name), value];
    let key = 0n;
    for (let i = 7; i >= 0; i--) key = (key << 8n) | BigInt(name.charCodeAt(i));
    return [key, value];
  });
}
