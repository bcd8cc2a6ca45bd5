/** The pool for long reads (reads.ts) and for jobs with files (files.ts). */

import { startWorker } from "../../../base/os/index.js";
import { ThreadPool } from "../../../engine/index.js";

/** Tasks make many objects of a short life. A small young generation keeps the memory of a thread low. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 16 };

export function newThreadPool(): ThreadPool {
  return new ThreadPool((stop) => {
    const program = new URL("./thread.js", import.meta.url);
    return startWorker(program, { data: stop, resourceLimits: RESOURCE_LIMITS });
  });
}
