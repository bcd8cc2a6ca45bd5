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
import type { UnloggedWrites } from "../region/unlogged.js";
import type { TxnStorageError } from "../request.js";
import { failed, fromFailure, invalidRequest, txnRegionFailure } from "./errors.js";
import type { ExecDetails, TxnContext, TxnReply, TxnStorage } from "./types.js";

type Done = Result<undefined, TxnStorageError>;

export class Flashbacks {
  constructor(
    private readonly router: RegionRouter,
    private readonly unlogged: UnloggedWrites,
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
    // Its client takes the commit_ts before the writes, so the change feed may have passed it.
    const guarded = await this.unlogged.guard(async () =>
      ok(await this.steps(ctx, range, details, ["write", "commit"])),
    );
    const written = guarded.ok ? guarded.value : fromFailure(guarded);
    return written.ok ? this.admin(ctx, { kind: "finishFlashback" }) : written;
  }

  /** A flashback that cannot succeed must not close the region. */
  private refuse({ startTs, version }: FlashbackRange): TxnReply<undefined> | undefined {
    if (version >= startTs) {
      return invalidRequest(`flashback to ${version} is not before its start_ts ${startTs}`);
    }
    const gcSafePoint = this.router.gcSafePoint.value;
    if (version >= gcSafePoint) return undefined;
    return failed({ kind: "gcTooEarly", startTs: version, gcSafePoint });
  }

  private async admin(ctx: TxnContext, command: AdminCommand): Promise<Done> {
    const header = { ...ctx, inFlashback: true } as const;
    const reply = await ask(
      this.router,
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
