/** Every kind of region error: its one constructor, its text and its protobuf. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { errorpb } from "../../../../src/format/pb/index.js";
import {
  CLOSING,
  dataIsNotReady,
  diskFull,
  epochNotMatch,
  flashbackInProgress,
  flashbackNotPrepared,
  initialRegion,
  keyNotInRegion,
  maxTimestampNotSynced,
  mismatchPeerId,
  notLeader,
  proposalInMergingMode,
  type RegionError,
  raftEntryTooLarge,
  readIndexNotReady,
  regionNotFound,
  regionNotInitialized,
  STALE,
  serverIsBusy,
  storeNotMatch,
  undetermined,
} from "../../../../src/format/region/index.js";
import { regionErrorToProto } from "../../../../src/store/server/error_map.js";

const REGION = { ...initialRegion(1, 7, 8), startKey: Uint8Array.of(0xa0) };
const FULL = "propose failed: tikv disk full, cmd diskFullOpt=AllowedOnAlmostFull, leader diskUsage=AlreadyFull";

/** Error, text, and the field of errorpb.Error that says it. */
const CASES: Readonly<Record<RegionError["kind"], readonly [RegionError, string, string?]>> = {
  notLeader: [
    notLeader({ region: REGION, leader: REGION.peers[0] }),
    "peer is not leader for region 7, leader may Some(id: 8 store_id: 1)",
    "notLeader",
  ],
  regionNotFound: [regionNotFound(7), "region 7 not found", "regionNotFound"],
  regionNotInitialized: [regionNotInitialized(7), "region 7 not initialized yet", "regionNotInitialized"],
  keyNotInRegion: [
    keyNotInRegion(Uint8Array.of(0x0f), REGION),
    "key 0F is not in region key range [A0, ) for region 7",
    "keyNotInRegion",
  ],
  epochNotMatch: [
    epochNotMatch({ confVer: 0, version: 9 }, REGION),
    "EpochNotMatch current epoch of region 7 is conf_ver: 1 version: 1, but you sent version: 9",
    "epochNotMatch",
  ],
  serverIsBusy: [serverIsBusy("too many reads"), "too many reads", "serverIsBusy"],
  staleCommand: [STALE, "stale command", "staleCommand"],
  undetermined: [undetermined("why"), 'undetermined write result "why"', "undeterminedResult"],
  storeNotMatch: [storeNotMatch(2, 1), "to store id 2, mine 1", "storeNotMatch"],
  mismatchPeerId: [mismatchPeerId(2, 1), "mismatch peer id 2 != 1", "mismatchPeerId"],
  raftEntryTooLarge: [raftEntryTooLarge(7, 9), "raft entry is too large, region 7, entry size 9", "raftEntryTooLarge"],
  readIndexNotReady: [readIndexNotReady(7, "why"), "read index not ready, reason why, region 7", "readIndexNotReady"],
  proposalInMergingMode: [
    proposalInMergingMode(7),
    "7 peer in merging mode, can't do proposal",
    "proposalInMergingMode",
  ],
  dataIsNotReady: [dataIsNotReady(7, 8, 9n), "peer 8 is not ready, safe_ts 9, region 7", "dataIsNotReady"],
  maxTimestampNotSynced: [
    maxTimestampNotSynced(7, 9n),
    "max timestamp not synced, region 7, start_ts 9",
    "maxTimestampNotSynced",
  ],
  flashbackInProgress: [
    flashbackInProgress(7, 9n),
    "region 7 is in the flashback progress with start_ts 9",
    "FlashbackInProgress",
  ],
  flashbackNotPrepared: [flashbackNotPrepared(7), "region 7 not prepared the flashback", "FlashbackNotPrepared"],
  diskFull: [diskFull(1), `store ids [1], errmsg ${FULL}`, "diskFull"],
  other: [CLOSING, "TiKV is Closing"],
};

for (const [kind, [error, text, field]] of Object.entries(CASES)) {
  test(kind, () => {
    assert.is(error.kind, kind);
    assert.is(error.message, text);
    const sent = errorpb.Error.decode(errorpb.Error.encode(regionErrorToProto(error)).finish());
    assert.is(sent.message, text);
    const set = Object.keys(sent).filter((name) => name !== "message");
    assert.equal(set, field === undefined ? [] : [field]);
  });
}

test.run();
