/**
 * Finds, compiles and instantiates the kernels. The only file of this folder that touches the
 * process: the environment variable KERNEL, the .wasm files, the WebAssembly API. A thread compiles
 * a build once; each call of `loadKernels` makes an instance with a memory of its own.
 */
import { readFileSync } from "node:fs";
import { assert, errorMessage, TikvError } from "../index.js";
import { ABI_VERSION, HEADER_ABI_VERSION, HEADER_MAGIC, HEADER_PTR, HEADER_STATIC_END, MAGIC } from "./abi.js";
import { Arena, type LinearMemory, linearMemory, PAGE_BYTES } from "./arena.js";
import { KERNEL_NAMES, type KernelFunctions, type KernelName, newKernelCalls } from "./functions.js";
import type { KernelImpl, Kernels } from "./kernels.js";

const MEMORY_BYTES_DEFAULT = 64 << 20;
const MEMORY_BYTES_MAX = 1 << 30;

/** The builds, and their paths below build/. The debug build has assertions, and is not published. */
const BUILD_PATHS = { release: "app/wasm/release.wasm", debug: "wasm/debug.wasm" } as const;
type KernelBuild = keyof typeof BUILD_PATHS;

/** The values of KERNEL. Deployments set "js" and "simd", so these names stay valid. */
const BUILD_OF_NAME = new Map<string, KernelBuild>([
  ["wasm", "release"],
  ["debug", "debug"],
  ["simd", "release"],
  ["js", "release"],
]);

/** What provides the kernels' functions and the memory that they work on. */
export interface KernelBackend {
  readonly impl: KernelImpl;
  instantiate(memoryBytes: number): { memory: LinearMemory; functions: KernelFunctions };
}

/**
 * A backend under this key of `globalThis` takes the place of WebAssembly. A test or bench sets it
 * before the program starts, to run a whole server on the twins (test/diff/twins/preload.ts).
 */
export const DEFAULT_BACKEND: unique symbol = Symbol.for("rutile.kernel.backend");

interface WasmMemory {
  readonly buffer: ArrayBuffer;
  grow(pages: number): number;
}

type WasmExports = KernelFunctions & { readonly memory: WasmMemory; init(): void };

/** The part of the WebAssembly API in use; the ES library of tsc does not have it. */
interface WebAssemblyApi {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object) => { readonly exports: WasmExports };
}

const host = globalThis as { WebAssembly?: WebAssemblyApi; [DEFAULT_BACKEND]?: KernelBackend };
const compiled = new Map<KernelBuild, object>();

function unavailable(message: string, cause?: unknown): TikvError {
  return new TikvError("RUTILE:Kernel:Unavailable", message, { cause });
}

/** Returns the build that a value of KERNEL selects. Throws RUTILE:Kernel:Unavailable. */
export function chooseBuild(wanted: string | undefined = process.env.KERNEL): KernelBuild {
  const build = BUILD_OF_NAME.get(wanted || "wasm");
  if (build !== undefined) return build;
  throw unavailable(`KERNEL=${wanted} is not one of ${[...BUILD_OF_NAME.keys()].join(", ")}`);
}

export interface KernelOptions {
  /** Default: `chooseBuild()`. */
  readonly build?: KernelBuild;
  /** Takes the place of WebAssembly; for tests and benches. */
  readonly backend?: KernelBackend;
  /** Size of linear memory, which never changes; whole 64 KiB pages up to 1 GiB. Default 64 MiB. */
  readonly memoryBytes?: number;
  /** Default: on for the debug build. */
  readonly poison?: boolean;
  readonly inputShare?: number;
  readonly outputShare?: number;
}

/**
 * Returns kernels with their own memory; call once per thread and keep the result. Throws
 * RUTILE:Kernel:Unavailable.
 */
export function loadKernels(options: KernelOptions = {}): Kernels {
  const build = options.build ?? chooseBuild();
  const bytes = options.memoryBytes ?? MEMORY_BYTES_DEFAULT;
  assert(bytes % PAGE_BYTES === 0 && bytes <= MEMORY_BYTES_MAX, "memory is whole pages <= 1 GiB");
  const backend = options.backend ?? host[DEFAULT_BACKEND];
  const { memory, functions } = backend?.instantiate(bytes) ?? instantiate(build, bytes);
  const arena = new Arena(memory, {
    poison: options.poison ?? build === "debug",
    inputShare: options.inputShare ?? 0.25,
    outputShare: options.outputShare ?? 0.375,
  });
  return { impl: backend?.impl ?? "wasm", arena, functions, calls: newKernelCalls() };
}

/** Returns the module of a build, compiled on first use. */
function moduleOf(api: WebAssemblyApi, build: KernelBuild): object {
  let module = compiled.get(build);
  if (module !== undefined) return module;
  try {
    module = new api.Module(readFileSync(new URL(`../../../../${BUILD_PATHS[build]}`, import.meta.url)));
  } catch (error) {
    throw unavailable(`cannot load ${build}.wasm: ${errorMessage(error)}`, error);
  }
  compiled.set(build, module);
  return module;
}

/** Returns the WebAssembly API. Throws Unavailable if this process has none. */
export function requireWebAssembly(): WebAssemblyApi {
  const api = host.WebAssembly;
  if (api === undefined) {
    throw unavailable(
      "a store needs WebAssembly, which is turned off in this Node process; start Node without " +
        "--jitless and --no-expose-wasm, also in NODE_OPTIONS",
    );
  }
  return api;
}

/** Returns the exports of a new instance whose memory has `bytes` bytes. */
function exportsOf(build: KernelBuild, bytes: number): WasmExports {
  const api = requireWebAssembly();
  const module = moduleOf(api, build);
  try {
    const { exports } = new api.Instance(module);
    // Growing detaches the buffer, so it happens here, before any view is taken, and never again.
    exports.memory.grow((bytes - exports.memory.buffer.byteLength) / PAGE_BYTES);
    return exports;
  } catch (error) {
    throw unavailable(
      `cannot reserve memory for WebAssembly (${errorMessage(error)}); raise the limit on virtual ` +
        "memory (ulimit -v), or start Node with --disable-wasm-trap-handler",
      error,
    );
  }
}

function instantiate(build: KernelBuild, bytes: number): ReturnType<KernelBackend["instantiate"]> {
  const exports = exportsOf(build, bytes);
  const memory = linearMemory(exports.memory.buffer);
  assert(memory.u8.length === bytes, "the view has the size asked for");
  exports.init();
  assert(memory.u32[HEADER_MAGIC >> 2] === MAGIC, "the kernels wrote their header");
  assert(memory.u32[HEADER_ABI_VERSION >> 2] === ABI_VERSION, "kernels and host have one ABI");
  assert((memory.u32[HEADER_STATIC_END >> 2] as number) <= HEADER_PTR, "statics end below header");
  return { memory, functions: functionsOf(exports) };
}

/**
 * Returns the exports in an ordinary object. The exports object itself is in V8's dictionary mode:
 * with it, a short call takes 114 ns instead of 60 ns (Node 20).
 */
function functionsOf(exports: KernelFunctions): KernelFunctions {
  const functions: Partial<Record<KernelName, unknown>> = {};
  for (const name of KERNEL_NAMES) {
    assert(typeof exports[name] === "function", `the build exports ${name}`);
    functions[name] = exports[name];
  }
  return functions as KernelFunctions;
}
