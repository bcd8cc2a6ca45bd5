/**
 * Takes a region back to an older version. `prepare` closes the region for everything else, through
 * the log; `finish` writes the old values again and opens it. The client may repeat either, to
 * whatever store leads the region meanwhile. The rules are in txn/commands/flashback.ts.
 * Source: tikv src/server/service/kv.rs future_{prepare_,}flashback_to_version.
 */

import { ok, type Result } from "../../../base/index.js";
import { flashbackNotPrepared } from "../../../format/region/index.js";
import type { AdminCommand, AdminResult, RegionRouter } from "../../raftstore/index.js";
import type { FlashbackRange, FlashbackRequest } from "../../txn/index.js";
import { ask } from "../region/admin.js";
import type { FeedGaps } from "../region/feed_gaps.js";
import type { KvEngine } from "../region/kv_engine.js";
import type { UnloggedWrites } from "../region/unlogged.js";
import type { TxnStorageError } from "../request.js";
import { failed, fromFailure, invalidRequest, txnRegionFailure } from "./errors.js";
import type { ExecDetails, TxnContext, TxnReply, TxnStorage } from "./types.js";

type Done = Result<undefined, TxnStorageError>;

export interface FlashbackDeps {
  readonly router: RegionRouter;
  readonly kv: Pick<KvEngine, "check">;
  readonly unlogged: UnloggedWrites;
  readonly gaps: FeedGaps;
}

export class Flashbacks {
  constructor(
    private readonly deps: FlashbackDeps,
    private readonly run: TxnStorage["run"],
  ) {}

  async prepare(ctx: TxnContext, range: FlashbackRange, details: ExecDetails): Promise<Done> {
    const refused = this.refuse(range);
    if (refused !== undefined) return refused;
    const { startTs } = range;
    const closed = await this.admin(ctx, { kind: "prepareFlashback", startTs });
    return closed.ok ? this.steps(ctx, range, details, ["rollbackLocks", "lock"]) : closed;
  }

  async finish(ctx: TxnContext, range: FlashbackRange, details: ExecDetails): Promise<Done> {
    const { gaps, kv, unlogged } = this.deps;
    const peer = kv.check({ ...ctx, inFlashback: true });
    if (!peer.ok) return fromFailure(peer);
    const write = async () => ok(await this.steps(ctx, range, details, ["write", "commit"]));
    // Its client takes the commit_ts before the writes, so the change feed may have passed it.
    const guarded = await unlogged.guard(async () => {
      const place = { keys: { start: range.startKey, end: range.endKey }, peer: peer.value };
      const reply = await gaps.around(place, async (gap) => {
        const opened = await gaps.replicate(peer.value, true, gap);
        return opened.ok ? write() : opened;
      });
      // An open region takes no writes of a flashback, and the steps tell whether an earlier request has finished it.
      const isOpen = !reply.ok && reply.error.type === "region" && reply.error.error.kind === "flashbackNotPrepared";
      return isOpen ? write() : reply;
    });
    const written = guarded.ok ? guarded.value : fromFailure(guarded);
    return written.ok ? this.admin(ctx, { kind: "finishFlashback" }) : written;
  }

  /** A flashback that cannot succeed must not close the region. */
  private refuse({ startTs, version }: FlashbackRange): TxnReply<undefined> | undefined {
    if (version >= startTs) {
      return invalidRequest(`flashback to ${version} is not before its start_ts ${startTs}`);
    }
    const gcSafePoint = this.deps.router.gcSafePoint.value;
    if (version >= gcSafePoint) return undefined;
    return failed({ kind: "gcTooEarly", startTs: version, gcSafePoint });
  }

  private async admin(ctx: TxnContext, command: AdminCommand): Promise<Done> {
    const header = { ...ctx, inFlashback: true } as const;
    const reply = await ask(
      this.deps.router,
      ctx,
      (done) => ({ kind: "admin", request: { header, command, done } }),
      (_: AdminResult) => undefined,
    );
    return reply.ok ? reply : fromFailure(reply);
  }

  private async steps(
    ctx: TxnContext,
    range: FlashbackRange,
    details: ExecDetails,
    steps: readonly FlashbackRequest["step"][],
  ): Promise<Done> {
    const own: TxnContext = { ...ctx, inFlashback: true };
    for (const step of steps) {
      const reply = await this.run<"flashback">(own, { kind: "flashback", step, ...range }, details);
      if (!reply.ok) return reply;
      if (reply.value === "notPrepared") {
        return txnRegionFailure(flashbackNotPrepared(ctx.regionId));
      }
    }
    return ok(undefined);
  }
}
