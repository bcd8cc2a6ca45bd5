/**
 * xxHash, by the WebAssembly module of xxhash-wasm. The package's own wrapper
 * starts only asynchronously, and an await at the top level of any module would make
 * require("rutile/testing") throw. So this file instantiates the module itself, and package.json
 * pins the version in which it has this path and these exports.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";

interface Hasher {
  readonly mem: { readonly buffer: ArrayBuffer; grow(pages: number): number };
  readonly xxh64: (offset: number, length: number, seed: bigint) => bigint;
}

/** Node's types lack WebAssembly. */
interface HasherApi {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object) => { readonly exports: Hasher };
}

const { WebAssembly } = globalThis as unknown as { WebAssembly: HasherApi };
const PAGE_BYTES = 65_536;

function loadHasher(): Hasher {
  const wrapper = createRequire(import.meta.url).resolve("xxhash-wasm");
  const module = new WebAssembly.Module(readFileSync(join(wrapper, "../../workerd/xxhash.wasm")));
  return new WebAssembly.Instance(module).exports;
}

/** Loaded on first use, so that a Node without WebAssembly gets as far as the message that says so. */
let hasher: Hasher | undefined;
let memory = new Uint8Array(0);

/** Returns XXH64 of `bytes`; `seed` may be the hash of what comes before them. */
export function xxh64(bytes: Uint8Array, seed: bigint): bigint {
  hasher ??= loadHasher();
  if (bytes.length > memory.length) {
    hasher.mem.grow(Math.max(0, Math.ceil((bytes.length - hasher.mem.buffer.byteLength) / PAGE_BYTES)));
    memory = new Uint8Array(hasher.mem.buffer);
  }
  memory.set(bytes);
  return BigInt.asUintN(64, hasher.xxh64(0, bytes.length, seed));
}

/**
 * Returns the hash of a pair, of which the checksums of transactional keys and of exports are made. A CRC would not do:
 * it is linear, so the same change in two pairs cancels out.
 */
export function pairHash(key: Uint8Array, value: Uint8Array): bigint {
  return xxh64(value, xxh64(key, 0n));
}
