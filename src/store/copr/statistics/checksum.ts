/**
 * CHECKSUM: one number for all pairs of a table or an index, whatever their order and Regions.
 * Source: tikv src/coprocessor/checksum.rs.
 */
import { EMPTY_BYTES, startsWith } from "../../../base/index.js";
import { crc64 } from "../../../base/kernel/index.js";
import { fromBigInt } from "../../../format/pb/index.js";
import { tipb } from "../../../format/pb/tipb/index.js";
import { PlanError } from "../errors.js";
import { BATCH_MAX } from "../executors/batch.js";
import type { OpenPairs, PairSource } from "../executors/source.js";

export class ChecksumRun {
  readonly bytes = 0;
  private readonly source: PairSource;
  private readonly rule: tipb.ChecksumRewriteRule | null;
  private checksum = 0n;
  private pairs = 0;
  private size = 0;

  /** Throws PlanError for a request that cannot run. */
  constructor({ algorithm, rule }: tipb.ChecksumRequest, open: OpenPairs) {
    if (algorithm !== tipb.ChecksumAlgorithm.Crc64_Xor) throw new PlanError("unknown checksum algorithm");
    this.rule = rule;
    this.source = open({ desc: false, keyOnly: false });
  }

  step(): boolean {
    const pairs = this.source.next(BATCH_MAX);
    for (let row = 0; row < pairs.length; row++) this.add(pairs.key(row), pairs.value(row));
    return this.source.isDrained;
  }

  response(): Uint8Array {
    return tipb.ChecksumResponse.encode({
      checksum: fromBigInt(this.checksum),
      totalKvs: this.pairs,
      totalBytes: this.size,
    }).finish();
  }

  /** With a rule, a key counts as it was called before a backup was restored. */
  private add(key: Uint8Array, value: Uint8Array): void {
    const { newPrefix, oldPrefix } = this.rule ?? {
      newPrefix: EMPTY_BYTES,
      oldPrefix: EMPTY_BYTES,
    };
    if (!startsWith(key, newPrefix)) {
      const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
      throw new PlanError(`Wrong prefix expect: ${hex(newPrefix)}, got: ${hex(key)}`);
    }
    const rest = key.subarray(newPrefix.length);
    this.checksum ^= crc64(oldPrefix, rest, value);
    this.pairs++;
    this.size += oldPrefix.length + rest.length + value.length;
  }
}
