/**
 * How much one transaction of etcd may hold. etcd does not tell its --max-txn-ops and
 * --max-request-bytes, so PD begins below their defaults and learns from refusals. PURE.
 */
import { MIB } from "../../../base/index.js";
import type { etcdserverpb } from "../../../format/pb/index.js";

type Op = etcdserverpb.IRequestOp;

export const TOO_MANY_OPS = /too many operations in txn/;
/** The second is gRPC's, for a request that is far above the limit. */
export const TOO_MANY_BYTES = /request is too large|received message larger than max/;

export function bytesOf({ requestDeleteRange, requestPut }: Op): number {
  return ((requestPut ?? requestDeleteRange)?.key?.length ?? 0) + (requestPut?.value?.length ?? 0);
}

export class TxnLimits {
  /** Below etcd's defaults of 128 operations and 1.5 MiB. */
  private opsMax = 120;
  private bytesMax = MIB;

  allow(opCount: number, bytes: number): boolean {
    return opCount <= this.opsMax && bytes <= this.bytesMax;
  }

  /** Returns the operations from `start` on that make one transaction; the first one in any case. */
  take(ops: readonly Op[], start: number): readonly Op[] {
    let bytes = 0;
    return ops.slice(start, start + this.opsMax).filter((op, at) => {
      bytes += bytesOf(op);
      return at === 0 || bytes <= this.bytesMax;
    });
  }

  /** Goes down to half of a transaction that etcd has refused with these words. */
  lower(refused: readonly Op[], refusal: string): void {
    if (TOO_MANY_OPS.test(refusal)) this.opsMax = Math.ceil(refused.length / 2);
    else this.bytesMax = refused.reduce((sum, op) => sum + bytesOf(op), 0) / 2;
  }
}
