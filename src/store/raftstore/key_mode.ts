/**
 * Whether the data of a directory may be opened in another key mode than it was written in. TiKV uses a
 * marker file to distinguish V1 from V1TTL; here the store's ident does that too.
 * Source: tikv src/server/raft_server.rs (check_api_version).
 */
import { TikvError } from "../../base/index.js";
import type { Engine, Snapshot } from "../../engine/index.js";
import { API_VERSION } from "../../format/codec/index.js";
import { DATA_CFS } from "./types/snapshot.js";

/** By API version: the mode's name, and the flags that choose it. */
const MODES: readonly string[] = [
  "V1 (--api-version 1 without --ttl)",
  "V1 with TTL (--api-version 1 --ttl)",
  "V2 (--api-version 2)",
];

/** Returns a key mode in words, with its flags. */
export function describeKeyMode(apiVersion: number): string {
  return MODES[apiVersion] ?? `number ${apiVersion}`;
}

const dataBound = (text: string): Uint8Array => Buffer.from(`z${text}`, "latin1");
const DATA_END = Buffer.from("{");
/** TiDB's tables: "t" and a positive id, whose first byte is 0x80. */
const OUTSIDE_TABLES = [
  { lower: dataBound(""), upper: dataBound("t\x80") },
  { lower: dataBound("t\x81"), upper: DATA_END },
];
const ALL_DATA = [{ lower: dataBound(""), upper: DATA_END }];

/**
 * Whether an engine key is one of TiDB's metadata: "m" and a name in groups of eight bytes, each with a
 * marker from 0xf7 on, and all of that in such groups again. TiKV takes every key that begins with "m"
 * or "t" for TiDB's, and so lets a switch hide the keys "message" and "test".
 */
function isTidbMeta(key: Uint8Array): boolean {
  return key[1] === 0x6d && key[9] === 0xff && (key[11] ?? 0) >= 0xf7;
}

/** Returns whether there is a key that the other mode would misread or hide. */
function hasBoundKey(snapshot: Snapshot, keepsTidb: boolean): boolean {
  for (const cf of DATA_CFS) {
    for (const range of keepsTidb ? OUTSIDE_TABLES : ALL_DATA) {
      const iter = snapshot.iterate(cf, { keysOnly: true, fillCache: false, ...range });
      try {
        for (let found = iter.seekToFirst(); found; found = iter.next()) {
          if (!keepsTidb || !isTidbMeta(iter.key())) return true;
        }
      } finally {
        iter.close();
      }
    }
  }
  return false;
}

/**
 * Throws RUTILE:Store:ApiVersionSwitch unless data written in mode `from` can be served in mode `to`:
 * there is none, or all of it is TiDB's, which V1 and V2 keep in the same way.
 */
export function checkKeyModeSwitch(engine: Engine, from: number, to: number): void {
  if (from === to) return;
  const snapshot = engine.snapshot();
  try {
    if (!hasBoundKey(snapshot, from !== API_VERSION.V1TTL && to !== API_VERSION.V1TTL)) return;
  } finally {
    snapshot.close();
  }
  throw new TikvError(
    "RUTILE:Store:ApiVersionSwitch",
    `the data directory is in key mode ${describeKeyMode(from)}, but this start asks for ${describeKeyMode(to)}; ` +
      "omit --api-version and --ttl (storage.api-version and storage.enable-ttl), and it starts in its own mode. " +
      "To change the mode, migrate the data to a new cluster with rutile ctl export and import",
  );
}
