/**
 * The C functions of librocksdb that the engine calls, loaded through koffi.
 * Pointers are passed as Numbers: user-space addresses are below 2^53, and a Number needs no
 * allocation, while a BigInt costs about 50 ns per call. Not here: anything about keys, batches or
 * the engine. Hot path.
 */
import { readFileSync } from "node:fs";
import { errorMessage, rethrowAssertion, TikvError } from "../../base/index.js";
import { hasSpareFiles, lacksFiles } from "../../base/os/index.js";
import { installCommand } from "../install_hint.js";
import { type Koffi, LIBC_NAME, loadKoffi, loadLibrary } from "../koffi.js";
import { type CleanupHooks, findCleanupHooks } from "./cleanup_hooks.js";
import { libraryCandidates, tooOldFile, VERSION_MIN } from "./find.js";

const POINTER = "uintptr_t";
const SIZE = "size_t";
const BYTE = "uint8_t";
const INT = "int";
const U64 = "uint64_t";
const TEXT = "const char *";

type Signature = readonly [result: string, ...parameters: readonly string[]];

const LIBROCKSDB = {
  rocksdb_open: [POINTER, POINTER, TEXT, POINTER],
  rocksdb_open_for_read_only: [POINTER, POINTER, TEXT, BYTE, POINTER],
  rocksdb_close: ["void", POINTER],
  rocksdb_free: ["void", POINTER],
  rocksdb_cancel_all_background_work: ["void", POINTER, BYTE],
  rocksdb_get: [POINTER, POINTER, POINTER, POINTER, SIZE, POINTER, POINTER],
  rocksdb_get_pinned: [POINTER, POINTER, POINTER, POINTER, SIZE, POINTER],
  rocksdb_pinnableslice_value: [POINTER, POINTER, POINTER],
  rocksdb_pinnableslice_destroy: ["void", POINTER],
  rocksdb_key_may_exist: [BYTE, POINTER, POINTER, POINTER, SIZE, POINTER, POINTER, POINTER, SIZE, POINTER],
  rocksdb_multi_get: ["void", POINTER, POINTER, SIZE, POINTER, POINTER, POINTER, POINTER, POINTER],
  rocksdb_write: ["void", POINTER, POINTER, POINTER, POINTER],
  rocksdb_writebatch_create_from: [POINTER, "const void *", SIZE],
  rocksdb_writebatch_put_log_data: ["void", POINTER, "const void *", SIZE],
  rocksdb_writebatch_destroy: ["void", POINTER],
  rocksdb_flush_wal: ["void", POINTER, BYTE, POINTER],
  rocksdb_create_snapshot: [POINTER, POINTER],
  rocksdb_release_snapshot: ["void", POINTER, POINTER],
  rocksdb_create_iterator: [POINTER, POINTER, POINTER],
  rocksdb_iter_destroy: ["void", POINTER],
  rocksdb_iter_valid: [BYTE, POINTER],
  rocksdb_iter_seek_to_first: ["void", POINTER],
  rocksdb_iter_seek_to_last: ["void", POINTER],
  rocksdb_iter_seek: ["void", POINTER, POINTER, SIZE],
  rocksdb_iter_seek_for_prev: ["void", POINTER, POINTER, SIZE],
  rocksdb_iter_next: ["void", POINTER],
  rocksdb_iter_prev: ["void", POINTER],
  rocksdb_iter_key: [POINTER, POINTER, POINTER],
  rocksdb_iter_value: [POINTER, POINTER, POINTER],
  rocksdb_iter_get_error: ["void", POINTER, POINTER],
  rocksdb_approximate_sizes: ["void", POINTER, INT, POINTER, POINTER, POINTER, POINTER, POINTER, POINTER],
  rocksdb_property_value: [POINTER, POINTER, TEXT],
  rocksdb_compact_range_opt: ["void", POINTER, POINTER, POINTER, SIZE, POINTER, SIZE],
  rocksdb_compactoptions_create: [POINTER],
  rocksdb_compactoptions_destroy: ["void", POINTER],
  rocksdb_compactoptions_set_exclusive_manual_compaction: ["void", POINTER, BYTE],
  rocksdb_compactoptions_set_bottommost_level_compaction: ["void", POINTER, BYTE],
  rocksdb_flush: ["void", POINTER, POINTER, POINTER],
  rocksdb_flushoptions_create: [POINTER],
  rocksdb_flushoptions_destroy: ["void", POINTER],
  rocksdb_readoptions_create: [POINTER],
  rocksdb_readoptions_destroy: ["void", POINTER],
  rocksdb_readoptions_set_snapshot: ["void", POINTER, POINTER],
  rocksdb_readoptions_set_read_tier: ["void", POINTER, INT],
  rocksdb_readoptions_set_fill_cache: ["void", POINTER, BYTE],
  rocksdb_readoptions_set_max_skippable_internal_keys: ["void", POINTER, U64],
  rocksdb_readoptions_set_iterate_lower_bound: ["void", POINTER, POINTER, SIZE],
  rocksdb_readoptions_set_iterate_upper_bound: ["void", POINTER, POINTER, SIZE],
  rocksdb_writeoptions_create: [POINTER],
  rocksdb_writeoptions_destroy: ["void", POINTER],
  rocksdb_writeoptions_set_sync: ["void", POINTER, BYTE],
  rocksdb_writeoptions_set_no_slowdown: ["void", POINTER, BYTE],
  rocksdb_options_create: [POINTER],
  rocksdb_options_destroy: ["void", POINTER],
  rocksdb_options_set_create_if_missing: ["void", POINTER, BYTE],
  rocksdb_options_set_paranoid_checks: ["void", POINTER, BYTE],
  rocksdb_options_set_wal_recovery_mode: ["void", POINTER, INT],
  rocksdb_options_set_compression: ["void", POINTER, INT],
  rocksdb_options_set_write_buffer_size: ["void", POINTER, SIZE],
  rocksdb_options_set_max_write_buffer_number: ["void", POINTER, INT],
  rocksdb_options_set_max_background_jobs: ["void", POINTER, INT],
  rocksdb_options_set_max_open_files: ["void", POINTER, INT],
  rocksdb_options_set_bytes_per_sync: ["void", POINTER, U64],
  rocksdb_options_set_max_total_wal_size: ["void", POINTER, U64],
  rocksdb_options_set_manifest_preallocation_size: ["void", POINTER, SIZE],
  rocksdb_options_set_db_log_dir: ["void", POINTER, TEXT],
  rocksdb_options_set_info_log_level: ["void", POINTER, INT],
  rocksdb_options_set_stats_dump_period_sec: ["void", POINTER, "unsigned int"],
  rocksdb_options_set_stats_persist_period_sec: ["void", POINTER, "unsigned int"],
  rocksdb_options_set_block_based_table_factory: ["void", POINTER, POINTER],
  rocksdb_block_based_options_create: [POINTER],
  rocksdb_block_based_options_destroy: ["void", POINTER],
  rocksdb_block_based_options_set_checksum: ["void", POINTER, "int8_t"],
  rocksdb_block_based_options_set_format_version: ["void", POINTER, INT],
  rocksdb_block_based_options_set_filter_policy: ["void", POINTER, POINTER],
  rocksdb_block_based_options_set_block_cache: ["void", POINTER, POINTER],
  rocksdb_filterpolicy_create_bloom_full: [POINTER, "double"],
  rocksdb_cache_create_lru: [POINTER, SIZE],
  rocksdb_cache_destroy: ["void", POINTER],
} as const satisfies Record<string, Signature>;

const LIBC = {
  getrusage: [INT, INT, POINTER],
  memcpy: [POINTER, POINTER, POINTER, SIZE],
  strnlen: [SIZE, POINTER, SIZE],
} as const satisfies Record<string, Signature>;

export type NativeArgument = number | string | Uint8Array;

/**
 * A C function. Byte arrays are passed by address, which is valid only during a synchronous call.
 */
export interface NativeCall {
  (...args: NativeArgument[]): number;
  /** Runs on koffi's thread pool; arguments must not be arrays. */
  async(...args: (number | string | ((error: Error | null, result: number) => void))[]): void;
}

export type Librocksdb = Readonly<Record<keyof typeof LIBROCKSDB | keyof typeof LIBC, NativeCall>> & {
  /** For example "7.8.3"; if the system does not reveal it, the name of the loaded library. */
  readonly version: string;
  /** The path or name by which it was loaded. */
  readonly file: string;
  /** Whether rocksdb_multi_get is known to stay off the disk if its options say so. From 9.0 on it does not. */
  readonly multiGetHeedsTier: boolean;
  /** Found together with the functions, so that no scan has to declare anything. */
  readonly hooks: CleanupHooks;
};

let loaded: Librocksdb | undefined;
/** A library that lacked a function. It stays in the process, and loading a second RocksDB can end that. */
let unfit: string | undefined;
/** An optional package; set by load(), before any function can be called. */
let koffi: Koffi;

/**
 * Returns the functions; the first call loads `file`, or else the first library that it finds. Err
 * RUTILE:Engine:Unavailable when none loads with all its functions, or another than `file` is loaded;
 * RUTILE:Engine:Io while file descriptors are short. After a failure, the next call tries again.
 */
export function loadLibrocksdb(file?: string): Librocksdb {
  try {
    loaded ??= load(file);
  } catch (cause) {
    rethrowAssertion(cause);
    // Without a descriptor, Node reports koffi as missing, and the directories of libraries look empty.
    if (!lacksFiles(cause) && hasSpareFiles()) throw cause;
    const text = "cannot load the engine: this process has too many open files; close some, or raise ulimit -n";
    throw new TikvError("RUTILE:Engine:Io", text, { cause });
  }
  if (file === undefined || loaded.file === file) return loaded;
  const text = `cannot load ${file}: this process has loaded ${loaded.file}; use one engine.library in a process`;
  throw new TikvError("RUTILE:Engine:Unavailable", text);
}

/** Returns whether `loadLibrocksdb` succeeds. Throws RUTILE:Engine:Io if a lack of descriptors leaves that unknown. */
export function librocksdbPresent(): boolean {
  try {
    loadLibrocksdb();
    return true;
  } catch (error) {
    if (error instanceof TikvError && error.code === "RUTILE:Engine:Unavailable") return false;
    throw error;
  }
}

function load(file?: string): Librocksdb {
  if (process.platform === "win32") {
    const text = "only the bundled engine is available on Windows; omit engine.binding and engine.library";
    throw new TikvError("RUTILE:Engine:Unavailable", text);
  }
  try {
    koffi = loadKoffi();
  } catch (cause) {
    const text = "librocksdb needs the package koffi; install it: npm install koffi";
    throw new TikvError("RUTILE:Engine:Unavailable", text, { cause });
  }
  const failures: string[] = [];
  for (const name of file === undefined ? libraryCandidates() : [file]) {
    try {
      return bind(name);
    } catch (error) {
      rethrowAssertion(error);
      failures.push(`${name} (${errorMessage(error)})`);
    }
  }
  const tried = failures.join(", ");
  const wanted = `librocksdb of version ${VERSION_MIN} or newer`;
  const problem =
    file === undefined
      ? `no ${wanted} can be loaded; install it with ${installCommand()}, or set engine.binding`
      : `engine.library must name the file of a ${wanted}`;
  // A process has one C++ library: the one with which Node has started.
  const remedy = /GLIBCXX|CXXABI/.test(tried)
    ? "; for a library with a newer libstdc++ beside it, as under conda, put its directory in LD_LIBRARY_PATH"
    : "";
  throw new TikvError("RUTILE:Engine:Unavailable", `${problem}; tried ${tried}${remedy}`);
}

function bind(name: string): Librocksdb {
  const old = tooOldFile(name);
  if (old !== undefined) throw new Error(`${old} is too old`);
  if (unfit !== undefined && unfit !== name) throw new Error(`this process has loaded ${unfit}`);
  const functions: Record<string, NativeCall> = {};
  const declare = (library: ReturnType<typeof loadLibrary>, table: Readonly<Record<string, Signature>>): void => {
    for (const [symbol, [result, ...parameters]] of Object.entries(table)) {
      functions[symbol] = library.func(symbol, result, [...parameters]) as NativeCall;
    }
  };
  const library = loadLibrary(name);
  // Any other file that was named by mistake does no harm.
  library.func("rocksdb_free", "void", [POINTER]);
  try {
    declare(library, LIBROCKSDB);
  } catch (error) {
    unfit = name;
    throw error;
  }
  declare(loadLibrary(LIBC_NAME), LIBC);
  const version = versionOf(name);
  return {
    ...functions,
    file: name,
    version,
    multiGetHeedsTier: /^[78]\./.test(version),
    hooks: findCleanupHooks(name),
  } as Librocksdb;
}

/** Returns the version from the name of the mapped file, which is more exact than `name`. */
function versionOf(name: string): string {
  try {
    const maps = readFileSync("/proc/self/maps", "utf8");
    const found = /librocksdb\.so\.([0-9.]+)$/m.exec(maps)?.[1];
    if (found !== undefined) return found;
  } catch {
    return name;
  }
  return name;
}

/** Returns the address of the first byte; valid while the buffer exists and is not grown. */
export function addressOf(bytes: Uint8Array): number {
  return Number(koffi.address(bytes));
}

/**
 * Memory at a fixed address: the bytes of an ArrayBuffer never move, those of a small array may.
 */
export interface FixedBlock {
  readonly address: number;
  readonly bytes: Uint8Array;
  readonly words: Uint32Array;
}

/** Allocates at least `length` zeroed bytes, valid as long as the returned object exists. */
export function allocateFixed(length: number): FixedBlock {
  const buffer = new ArrayBuffer((length + 7) & ~7);
  const bytes = new Uint8Array(buffer);
  return { address: addressOf(bytes), bytes, words: new Uint32Array(buffer) };
}
