/** The cluster as the writer sees it: PD's ledger, the change feeds, and ordinary backups as bases. */
import { errorMessage, ToolError } from "../../../base/index.js";
import { WatchTooOldError } from "../../../client/index.js";
import { BACKUP_SERVICE_ID } from "../../../format/region/index.js";
import type { LedgerView } from "../../../pd/index.js";
import { askPd, patiently } from "../../import_export/index.js";
import type { Origin } from "../log/generations.js";
import type { SegmentHead } from "../log/segment.js";
import { saveOrigin } from "../restore/origin.js";
import { backUp, type Session } from "../snapshot/backup.js";
import type { Manifest } from "../snapshot/manifest.js";
import { type Access, accessTo } from "../snapshot/parts.js";
import { keyspacesOf, type PdState, readPdState } from "../snapshot/pd_state.js";
import type { ContinuousPlan } from "./plan.js";
import { type Memory, type Source, SourceAway, type Tail } from "./source.js";
import { FeedTail, loggedParts } from "./tail.js";

function ofPd<T>(asked: Promise<T>): Promise<T> {
  // Assertions: it is passed on as it is.
  return asked.catch((error: unknown) =>
    Promise.reject(error instanceof ToolError ? new SourceAway(errorMessage(error)) : error),
  );
}

export class ClusterSource implements Source {
  private followed: { readonly access: Access; readonly layout: string } | undefined;

  constructor(
    private readonly plan: ContinuousPlan,
    private readonly session: Session,
    readonly member: string,
  ) {}

  now(): Promise<bigint> {
    return ofPd(patiently(() => this.session.pd.getTimestamps(1)));
  }

  async clusterId(): Promise<string> {
    return `${await ofPd(patiently(() => this.session.pd.clusterId()))}`;
  }

  async ledger(): Promise<LedgerView> {
    return (await ofPd(askPd(this.session.pd, "GET", "backup/ledger"))) as LedgerView;
  }

  claim({ id, number, toTs }: SegmentHead, restorableTs: bigint | undefined): Promise<void> {
    return this.post("claim", { id, number, toTs: `${toTs}` }, restorableTs);
  }

  remember({ restorableTs, ...memory }: Memory): Promise<void> {
    return this.post("memory", memory, restorableTs);
  }

  setOrigin(origin: Origin): Promise<void> {
    return ofPd(saveOrigin(this.session.pd, origin));
  }

  async holdGc(ts: bigint): Promise<boolean> {
    const seconds = Math.ceil(this.plan.gcHoldMs / 1000);
    const hold = () => this.session.pd.updateServiceGcSafePoint(BACKUP_SERVICE_ID, seconds, ts);
    return (await ofPd(patiently(hold))) <= ts;
  }

  async follow(since: bigint): Promise<Tail | undefined> {
    const { config, pd } = this.session;
    const access = await ofPd(accessTo(pd, config));
    // Stores keep the history of raw keys only from then on.
    if (access.mode === "V2") await ofPd(patiently(() => pd.agreeOnFeeds({ wantsRawHistory: true })));
    const parts = loggedParts(access, await ofPd(keyspacesOf(pd)));
    this.followed = { access, layout: JSON.stringify(parts) };
    return FeedTail.open(access, parts, since).catch((error: unknown) =>
      error instanceof WatchTooOldError ? undefined : Promise.reject(error),
    );
  }

  async state(): Promise<PdState | undefined> {
    const state = await ofPd(readPdState(this.session.pd, () => {}));
    const { followed } = this;
    const parts = followed && loggedParts(followed.access, state.keyspaces);
    return JSON.stringify(parts) === followed?.layout ? state : undefined;
  }

  writeBase(folders: readonly string[], signal: AbortSignal): Promise<Manifest> {
    const { key, target } = this.plan;
    return backUp(target, this.session, { key, folders, signal, takesFinished: true });
  }

  private async post(path: string, body: object, restorableTs: bigint | undefined): Promise<void> {
    const whole = { target: this.plan.targetId, restorableTs: restorableTs?.toString(), ...body };
    await ofPd(askPd(this.session.pd, "POST", `backup/${path}`, whole));
  }
}
