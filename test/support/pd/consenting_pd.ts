/** A FakePd that answers questions about capabilities by PD's own rules. */

import { BUILD_ID, err, NULL_LOGGER, ok } from "../../../src/base/index.js";
import type { PdFailure } from "../../../src/format/region/index.js";
import { BasicCluster } from "../../../src/pd/core/index.js";
import { ClusterCapabilities } from "../../../src/pd/server/capabilities.js";
import type { Kv } from "../../../src/pd/storage/index.js";
import type { SchedulePort } from "../../../src/store/raftstore/index.js";
import type { FakePd } from "./fake_pd.js";
import { scheduleStore } from "./stores.js";

const EMPTY_KV = {
  load: () => undefined,
  loadPrefix: () => {},
  save: () => Promise.resolve(),
} as unknown as Kv;

/** The answer of a PD that does not know the question. */
export const OLD_PD: PdFailure = { kind: "refused", message: "no such method" };

export class Consent {
  /** Answer of every question while set. */
  failure: PdFailure | undefined;
  private readonly basic = new BasicCluster();
  private capabilities = this.newAccount();

  constructor(pd: FakePd) {
    const port: Pick<SchedulePort, "agreeOnCapabilities"> = {
      agreeOnCapabilities: async (wanted, rawLossTs) =>
        this.failure === undefined ? ok(await this.capabilities.agree(wanted, rawLossTs)) : err(this.failure),
    };
    Object.assign(pd, port);
  }

  /** Registers a store of the oldest or of this version. Returns whether PD accepts it. */
  register(id: number, version: "oldest" | "this"): boolean {
    const store = scheduleStore(id, {});
    const meta = { ...store.meta, gitHash: version === "this" ? BUILD_ID : "" };
    if (this.capabilities.check(meta) !== undefined) return false;
    this.basic.putStore({ ...store, meta });
    return true;
  }

  /** Makes PD forget what is in use, as when it is put back from a copy. */
  forget(): void {
    this.capabilities = this.newAccount();
  }

  /** Leaves of a store what `pd recover` writes. */
  rebuild(id: number, isLost = false): void {
    const store = scheduleStore(id, {});
    const meta = { ...store.meta, address: "", gitHash: "", physicallyDestroyed: isLost };
    this.basic.putStore({ ...store, meta });
    this.forget();
  }

  private newAccount(): ClusterCapabilities {
    const deps = { kv: EMPTY_KV, basic: this.basic, logger: NULL_LOGGER, onFatal: () => {} };
    return new ClusterCapabilities(1n, { ...deps, mayHaveForgotten: () => false });
  }
}
