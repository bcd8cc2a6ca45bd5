/** Makes the twins the default of `loadKernels` in this thread; `ON_TWINS_ENV` has Node import it. */
import { DEFAULT_BACKEND } from "../../../src/base/kernel/index.js";
import { TWINS } from "./index.js";

Object.assign(globalThis, { [DEFAULT_BACKEND]: TWINS });
