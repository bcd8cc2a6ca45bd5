/**
 * What must hold after each step of a life:
 * 1. Every moment that `backup status` offers restores exactly.
 * 2. The newest commit is restorable in time, unless the user has been told.
 * A warning must not buy off the second, so two more stand beside them:
 * 3. A store that has every right to its target is backed up, and without a cause it hears no warning.
 * 4. No writer takes away a moment that is within the retention.
 */
import { isDeepStrictEqual } from "node:util";
import { ToolError } from "../../../src/base/index.js";
import { composeTs } from "../../../src/format/codec/index.js";
import { foldersOf } from "../../../src/tools/backup/log/generations.js";
import type { GenerationSpan } from "../../../src/tools/backup/restore/overview.js";
import type { Bucket } from "./bucket.js";
import { type Restored, restoredFrom, statusOf } from "./reader.js";
import type { Run, World } from "./run.js";
import { type Store, textOf } from "./store.js";

/** An audit, and the idle segment that it waits for, with some to spare. */
export const NOTICE_INTERVALS = 140;
/** A warning counts for so long; production repeats it before. */
const TOLD_MS = 601_000;

export function must(isTrue: boolean, law: string): asserts isTrue {
  if (!isTrue) throw new Error(law);
}

/** What the laws remember of one target. */
export class Oracle {
  /** The stores that have written to it. */
  readonly writers = new Set<Store>();
  /** That of its files. */
  key: Uint8Array | undefined;
  spans: readonly GenerationSpan[] = [];
  restores = 0;
  private version = 0;

  constructor(
    private readonly world: World,
    readonly bucket: Bucket,
  ) {}

  get place() {
    return this.bucket.place(this.key);
  }

  /** Laws 1 and 4. */
  async checkMoments(hasLostFiles: boolean): Promise<void> {
    if (this.version === this.bucket.version) return;
    this.version = this.bucket.version;
    const status = await statusOf(this.place);
    const spans = status instanceof ToolError ? [] : status.spans;
    const { thinned } = this.bucket;
    // Files do not change, so a span that has been checked holds until one of its generation goes.
    const isChecked = (span: GenerationSpan): boolean =>
      !thinned.has(foldersOf(span.generation).join("/")) && this.spans.some((it) => isDeepStrictEqual(it, span));
    const fresh = spans.filter((span) => !isChecked(span));
    thinned.clear();
    for (const { firstTs, generation, lastTs } of fresh) {
      const between = firstTs + ((lastTs - firstTs) * BigInt(this.world.prng.below(16))) / 16n;
      for (const at of new Set([between, lastTs])) {
        const restored = await restoredFrom(this.place, at, generation);
        if (restored instanceof ToolError) throw new Error(`law 1: ${at} is offered, but ${restored.message}`);
        must(restored.ts === at && this.isExact(restored), `law 1: ${at} of ${generation} is wrong`);
        this.restores++;
      }
    }
    if (!hasLostFiles) this.checkKept(spans);
    this.spans = spans;
  }

  /** Returns whether a restore without flags gives a store's commits up to `ts`. */
  async gives(store: Store, ts: bigint): Promise<boolean> {
    const restored = await restoredFrom(this.place);
    if (restored instanceof ToolError) return false;
    const found = textOf(restored.pairs);
    const sinceTs = store.versions.findLast((it) => it.ts <= ts)?.ts ?? 0n;
    return restored.ts >= sinceTs && found === textOf(store.pairsAt(restored.ts));
  }

  /** A base without its log has bypassing writes as it found them, and says so. */
  private isExact({ pairs, point, ts }: Restored): boolean {
    return [...this.writers].some((store) => {
      const purged = store.versions.filter(({ purgedTs = 0n }) => purgedTs > ts).map(({ key }) => key);
      const free = new Set(point.log === undefined ? purged : []);
      const fixed = (all: Restored["pairs"]) => textOf(new Map([...all].filter(([key]) => !free.has(key))));
      return fixed(pairs) === fixed(store.pairsAt(ts));
    });
  }

  private checkKept(spans: readonly GenerationSpan[]): void {
    const nowTs = [...this.writers].map((store) => store.now()).reduce((a, b) => (a > b ? a : b), 0n);
    const oldestTs = nowTs - composeTs(BigInt(this.world.retentionMs), 0n);
    for (const { firstTs, generation, lastTs } of this.spans) {
      // A base that the log has not passed yet gives way to the span that follows from it.
      if (lastTs <= oldestTs || firstTs === lastTs) continue;
      for (const at of [lastTs, firstTs > oldestTs ? firstTs : oldestTs + 1n]) {
        const isKept = spans.some((it) => it.generation === generation && it.firstTs <= at && at <= it.lastTs);
        must(isKept, `law 4: the moment ${at} of generation ${generation} is gone`);
      }
    }
  }
}

/** Law 2 for a run that has had its time for all commits up to `ts`. Returns whether they are restorable. */
export async function checkToldOrSafe(
  { time }: World,
  oracle: Oracle,
  run: Run,
  ts: bigint,
  alsoHeard: Run["warnings"] = [],
): Promise<boolean> {
  if (await oracle.gives(run.store, ts)) return true;
  const isTold = [...run.warnings, ...alsoHeard].some(({ atMs }) => time.nowMs - atMs < TOLD_MS);
  must(isTold, `law 2: ${run.store.name} is not restorable, and nobody is told`);
  return false;
}
