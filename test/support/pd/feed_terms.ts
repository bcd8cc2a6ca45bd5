/** Lets a FakePd answer questions about the FeedTerms by PD's own rules. */

import { err, NULL_LOGGER, ok } from "../../../src/base/index.js";
import type { PdFailure } from "../../../src/format/region/index.js";
import { RawHistoryRecord } from "../../../src/pd/server/raw_history.js";
import type { Kv } from "../../../src/pd/storage/index.js";
import type { SchedulePort } from "../../../src/store/raftstore/index.js";
import type { FakePd } from "./fake_pd.js";

const EMPTY_KV = { load: () => undefined, save: () => Promise.resolve() } as unknown as Kv;

function newRecord(): RawHistoryRecord {
  return new RawHistoryRecord(1n, { kv: EMPTY_KV, logger: NULL_LOGGER, onFatal() {}, mayHaveForgotten: () => false });
}

export class PdFeedTerms {
  /** Answer of every question while set. "tikv": that of a PD that keeps no such record. */
  failure: PdFailure | "tikv" | undefined;
  record = newRecord();

  constructor(pd: FakePd) {
    const port: Pick<SchedulePort, "agreeOnFeeds"> = {
      agreeOnFeeds: async ({ wantsRawHistory = false, rawLossTs }) => {
        if (this.failure !== undefined) return this.failure === "tikv" ? ok(undefined) : err(this.failure);
        return ok({ ...(await this.record.agree(wantsRawHistory, rawLossTs)), demandsNotices: false });
      },
    };
    Object.assign(pd, port);
  }

  /** Makes PD forget its record, as when it is rebuilt. */
  forget(): void {
    this.record = newRecord();
  }
}
