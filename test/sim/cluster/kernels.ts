/** The kernels of this process; KERNEL selects the build, as in production. */
import { type Kernels, loadKernels } from "../../../src/base/kernel/index.js";
import { TXN_BY_RULES } from "../../diff/twins/txn.js";

let loaded: Kernels | undefined;

/** Returns the kernels. All simulated stores share them, because turns of the arena never nest. */
export function sharedKernels(): Kernels {
  loaded ??= loadKernels();
  return loaded;
}

/** Returns those of a store's gRPC layer. In every third seed they leave all prewrites and commits to the rules. */
export function serverKernels(seed: bigint): Kernels {
  const kernels = sharedKernels();
  return seed % 3n === 0n ? { ...kernels, functions: { ...kernels.functions, ...TXN_BY_RULES } } : kernels;
}
