/**
 * Decides whether this cluster may go on with the log in a target. Only one writer can create the segment with
 * the next number, so a log never forks. PD's ledger says whether the last one was this cluster's.
 */
import { createHash } from "node:crypto";
import { ToolError } from "../../base/index.js";
import type { LedgerView } from "../../pd/index.js";
import type { PdClient } from "../../pd_client/index.js";
import { askPd } from "../../transfer/index.js";
import type { SegmentHead } from "../log/segment.js";
import type { LogTarget } from "../log/target.js";
import { MANIFEST_NAME } from "../snapshot/manifest.js";

const NEW_TARGET = "give this cluster a new folder or prefix in backup.continuous";

const idOf = ({ place }: LogTarget): string =>
  createHash("sha256").update(place.pathOf()).digest("hex");

export async function ledgerOf(pd: PdClient): Promise<LedgerView> {
  return (await askPd(pd, "GET", "backup/ledger")) as LedgerView;
}

/** Call it before the upload of a segment. */
export async function claim(
  pd: PdClient,
  target: LogTarget,
  { id, number, toTs }: SegmentHead,
): Promise<void> {
  await askPd(pd, "POST", "backup/claim", { id, number, toTs: `${toTs}`, target: idOf(target) });
}

/** Returns the last segment, or undefined if the log may begin. Throws ToolError if it is not this cluster's. */
export async function ownHead(
  target: LogTarget,
  ledger: LedgerView,
): Promise<SegmentHead | undefined> {
  const { claims } = ledger;
  const where = target.place.pathOf();
  const foreign = new ToolError(
    `${where} holds the backup of another cluster, or of one from which this was copied or restored; ${NEW_TARGET}`,
  );
  const newest = Math.max(0, ...claims.map(({ number }) => number));
  // The upload of the newest may have failed.
  for (const number of [newest, newest - 1]) {
    if (number < 1 || !(await target.has(number))) continue;
    const head = await target.head(number);
    if (!claims.some(({ id }) => id === head.id) || (await target.has(number + 1))) throw foreign;
    return head;
  }
  if ((await target.numbers()).length > 0) throw foreign;
  if ((await target.place.input(MANIFEST_NAME)) !== undefined)
    throw new ToolError(`${where} holds an ordinary backup; ${NEW_TARGET}`);
  if (newest > 1 && ledger.target === idOf(target) && !(await target.place.exists()))
    throw new ToolError(
      `${where} is gone; mount it again, or make an empty folder there to begin anew`,
    );
  return undefined;
}
