/** The kernels of this process; KERNEL selects the build, as in production. */
import { type Kernels, loadKernels } from "../../../src/kernel/index.js";

let loaded: Kernels | undefined;

/** Returns the kernels. All simulated stores share them, because turns of the arena never nest. */
export function sharedKernels(): Kernels {
  loaded ??= loadKernels();
  return loaded;
}
