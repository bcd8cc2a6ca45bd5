/** What a turn needs. */
import type { Logger } from "../../../base/index.js";
import type { Kernels } from "../../../base/kernel/index.js";
import type { Storage } from "../../storage/index.js";
import type { HealthController } from "../health.js";
import type { BatchCounters } from "../metrics.js";
import type { SlowPath } from "./slow_path.js";

export interface TurnDeps {
  readonly kernels: Kernels;
  readonly storage: Storage;
  readonly slowPath: SlowPath;
  readonly health: HealthController;
  readonly counters: BatchCounters;
  readonly logger: Logger;
  /** ServerOptions.enableRequestBatch. */
  readonly enableRequestBatch: boolean;
  readonly requestsMax: number;
}
