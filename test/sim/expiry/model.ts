/**
 * What reads may see of keys that expire. The model knows each write with its commit_ts and its expiry,
 * and judges all reads at the end of a run. It shares no code with the store or the client.
 */
import { tsPhysical } from "../../../src/format/codec/index.js";
import { CheckFailed } from "../cluster/view.js";

/** A write that was committed, or that may have been. */
export interface ModelWrite {
  readonly key: string;
  /** Undefined: the key is deleted. */
  readonly value: string | undefined;
  /** Those of the attempts that may have committed it; reads rule out the wrong ones. 0n: never. */
  expiries: readonly bigint[];
  /** If the write was committed, no other write of its key lies between this and its commit_ts. */
  readonly readTs: bigint;
  /** Undefined: the client has not learnt the outcome. */
  readonly commitTs: bigint | undefined;
}

/** The times between which a read has happened; for most reads they are all the same. */
export interface ReadTime {
  /** The read cannot miss a commit at or below this. */
  readonly versionTs: bigint;
  /** It cannot see a value that has expired at this. */
  readonly fromTs: bigint;
  /** It sees no commit above this, and a value that has not expired at this is not gone. */
  readonly toTs: bigint;
}

/** Stands for a value of which the reader has only learnt that it exists. */
export const SOME_VALUE = "some value";

export interface ModelRead extends ReadTime {
  readonly how: string;
  readonly key: string;
  readonly value: string | undefined;
  /** What `ttl` has answered; for reads at one timestamp only. */
  readonly ttlSeconds?: number;
}

export const at = (ts: bigint): ReadTime => ({ versionTs: ts, fromTs: ts, toTs: ts });

/** Returns the expiries with which a write explains a read. */
function fitting({ expiries, value }: ModelWrite, read: ModelRead): bigint[] {
  return expiries.filter((expiresTs) => {
    const isGone = (ts: bigint): boolean => value === undefined || (expiresTs !== 0n && expiresTs <= ts);
    if (read.value === undefined) return isGone(read.toTs);
    if (isGone(read.fromTs) || (read.value !== SOME_VALUE && read.value !== value)) return false;
    const leftMs = Number(tsPhysical(expiresTs) - tsPhysical(read.toTs));
    const seconds = expiresTs === 0n ? Infinity : Math.ceil(leftMs / 1000);
    return read.ttlSeconds === undefined || read.ttlSeconds === seconds;
  });
}

function explains(write: ModelWrite | undefined, read: ModelRead): boolean {
  return write === undefined ? read.value === undefined : fitting(write, read).length > 0;
}

function textOf(write: ModelWrite | undefined): string {
  if (write === undefined) return "no write";
  const { commitTs, expiries, value } = write;
  return `${value?.slice(0, 8) ?? "a delete"} at ${commitTs ?? "?"} until ${expiries.join(" or ")}`;
}

export class ExpiryModel {
  readonly reads: ModelRead[] = [];
  private readonly writes = new Map<string, ModelWrite[]>();
  private readonly wrongExpiries: string[] = [];

  /** Notes a write that was asked to live for `ttlSeconds` (Infinity: for ever), by a transaction of `startTs`. */
  write(write: ModelWrite, ttlSeconds: number, startTs: bigint): void {
    const { commitTs, key } = write;
    const expiries = write.expiries.filter((expiresTs) => {
      if (ttlSeconds === Infinity) return expiresTs === 0n;
      const countedFromMs = tsPhysical(expiresTs) - BigInt(ttlSeconds * 1000);
      return countedFromMs >= tsPhysical(startTs) && (commitTs === undefined || countedFromMs <= tsPhysical(commitTs));
    });
    this.writes.set(key, [...(this.writes.get(key) ?? []), { ...write, expiries }]);
    if (expiries.length > 0) return;
    this.wrongExpiries.push(`${key} was to live for ${ttlSeconds} s: ${textOf(write)}`);
  }

  /** Returns the greatest commit_ts that was acknowledged for a key so far, up to `ts`. */
  newestTs(key: string, ts?: bigint): bigint {
    let newest = 0n;
    for (const { commitTs = 0n } of this.writes.get(key) ?? []) {
      if (commitTs > newest && (ts === undefined || commitTs <= ts)) newest = commitTs;
    }
    return newest;
  }

  /** Throws CheckFailed for a read that no write explains, or if the run has shown too little. */
  check(): void {
    const [wrong] = this.wrongExpiries;
    if (wrong !== undefined) throw new CheckFailed("expiry", wrong);
    let expired = 0;
    for (const read of this.reads) {
      const candidates = this.candidates(read);
      const isExpiry = candidates.every((write) => write?.value !== undefined);
      if (read.value === undefined && isExpiry) expired++;
      const causes = candidates.filter((write) => explains(write, read));
      if (causes.length === 1 && causes[0]) causes[0].expiries = fitting(causes[0], read);
      if (causes.length > 0) continue;
      const { fromTs, how, key, toTs, ttlSeconds, value } = read;
      const seen = `${value?.slice(0, 10) ?? "nothing"} (ttl ${ttlSeconds ?? "not asked"})`;
      const known = candidates.map(textOf).join("; ");
      throw new CheckFailed("expiry", `${how} of ${key} in [${fromTs}, ${toTs}] sees ${seen} after ${known}`);
    }
    if (expired === 0) throw new CheckFailed("liveness", "no read has found a value expired");
  }

  /** Returns the writes that may be the newest for a read; undefined stands for none. */
  private candidates({ key, toTs, versionTs }: ModelRead): (ModelWrite | undefined)[] {
    const floor = this.newestTs(key, versionTs);
    const found = (this.writes.get(key) ?? []).filter(({ commitTs, readTs }) =>
      commitTs === undefined ? readTs >= floor && readTs < toTs : commitTs >= floor && commitTs <= toTs,
    );
    return floor === 0n ? [undefined, ...found] : found;
  }
}
