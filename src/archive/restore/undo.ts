/**
 * `rutile ctl undo`: makes a range what it was at a moment. It compares that state with the present one, and
 * writes the differences by ordinary calls. So it can be repeated, and a second run writes only what is left.
 */
import { createHash } from "node:crypto";
import { equalBytes, type KeyRange, latin1, ToolError, toHex } from "../../base/index.js";
import { GcTooEarlyError } from "../../client/index.js";
import { scanWithExpiry } from "../../client/internal.js";
import {
  checkInHistory,
  checkTransactional,
  ImportQueue,
  type KeyChange,
  momentText,
  patiently,
  secondsOfTs,
  snapshotAt,
  withTxnClient,
} from "../../transfer/index.js";
import type { Session } from "../snapshot/backup.js";
import type { Part } from "../snapshot/manifest.js";
import { type Access, accessTo, changingPart, configOf, readingPart } from "../snapshot/parts.js";
import { joined, type NamedChange, namedPair, pastPairs } from "./past.js";
import type { RestorePoint } from "./point.js";
import { checkMode } from "./restore.js";
import type { KeySelection } from "./selection.js";

const PAGE = 1024;
const EXAMPLES_MAX = 10;
/** For so long after its start, GC keeps the moment of an undo, and the same command goes on with it. */
const RESUME_SECONDS = 3600n;
/** The range is in use, and a larger transaction would meet more conflicts. */
const KEYS_AT_ONCE = 256;

export interface UndoOrder extends KeySelection {
  readonly isTxn: boolean;
  /** Undefined: the newest moment of the backup. */
  readonly at: bigint | undefined;
  /** Returns the moment from a backup. Without it, the cluster's old versions serve. */
  readonly from: ((at: bigint | undefined) => Promise<RestorePoint>) | undefined;
  /** The moment and the backup as the user has spelled them: an age means another moment at each run. */
  readonly spelling: string;
  /** Without it nothing is written. */
  readonly isConfirmed: boolean;
  readonly note: (text: string) => void;
  /** Called before the first write, with the moment to go back to and the one that undoes this undo. */
  readonly onBegin: (at: bigint, before: bigint) => void;
}

export type UndoAction = "restore" | "change" | "delete";

export interface Undone {
  readonly at: bigint;
  readonly before: bigint;
  readonly counts: Readonly<Record<UndoAction, number>>;
  readonly examples: readonly { readonly action: UndoAction; readonly key: Uint8Array }[];
}

type Pairs = AsyncIterable<NamedChange>;

/** Runs `work` with the pairs of a range at a timestamp. Raw keys have only their present values. */
function reading<T>(
  access: Access,
  part: Part,
  range: KeyRange,
  at: bigint,
  work: (pairs: Pairs) => Promise<T>,
): Promise<T> {
  if (part.kind === "raw") {
    return readingPart(access, part, { at, leaveOut: () => {} }, (reader) => {
      const pairs = async function* (): Pairs {
        for await (const batch of reader.read(range)) yield* batch.map(namedPair);
      };
      return work(pairs());
    });
  }
  return withTxnClient(configOf(access, part), async (client) => {
    const snapshot = await snapshotAt(client, at);
    const pairs = async function* (): Pairs {
      for await (const pair of scanWithExpiry(snapshot, range, PAGE))
        yield { name: latin1(pair.key), ...pair };
    };
    return work(pairs());
  });
}

/** A base keeps expiries in whole seconds. */
function isSame(a: KeyChange, b: KeyChange): boolean {
  const haveSameEnd = secondsOfTs(a.expiresTs) === secondsOfTs(b.expiresTs);
  return (
    haveSameEnd && a.value !== undefined && b.value !== undefined && equalBytes(a.value, b.value)
  );
}

async function compare(
  past: Pairs,
  present: Pairs,
  nowTs: bigint,
  onDifference: (change: KeyChange) => Promise<void>,
): Promise<Pick<Undone, "counts" | "examples">> {
  const counts = { restore: 0, change: 0, delete: 0 };
  const examples: Undone["examples"][number][] = [];
  for await (const [then, now] of joined(past, present)) {
    const wanted =
      then !== undefined && (then.expiresTs === 0n || then.expiresTs > nowTs) ? then : undefined;
    const key = (wanted ?? now)?.key;
    if (key === undefined || (wanted && now && isSame(wanted, now))) continue;
    let action: UndoAction = now === undefined ? "restore" : "change";
    if (wanted === undefined) action = "delete";
    counts[action]++;
    if (examples.length < EXAMPLES_MAX) examples.push({ action, key });
    await onDifference(wanted ?? { key, value: undefined, expiresTs: 0n });
  }
  return { counts, examples };
}

/** Returns how the ids of this command's barriers begin. The two moments follow. */
function barrierPrefix({ isTxn, keyspace, range, spelling }: UndoOrder): string {
  const command = JSON.stringify([isTxn, keyspace, toHex(range.start), toHex(range.end), spelling]);
  return `rutile-undo-${createHash("sha256").update(command).digest("hex").slice(0, 16)}-`;
}

export async function undo(order: UndoOrder, { config, pd, progress }: Session): Promise<Undone> {
  const { from, isTxn, range } = order;
  const access = await accessTo(pd, config);
  if (isTxn) checkTransactional(access.mode, "give --no-txn and --from");
  const part: Part = {
    kind: isTxn ? "txn" : "raw",
    cf: "",
    keyspace: access.mode === "V2" ? order.keyspace : "",
  };
  const prefix = barrierPrefix(order);
  const begun = (await patiently(() => pd.getGcState())).barriers.find(({ id }) =>
    id.startsWith(prefix),
  );
  const [begunAt, begunBefore] = begun?.id.slice(prefix.length).split("-").map(BigInt) ?? [];
  if (begunAt !== undefined)
    order.note(`goes on with the undo to ${momentText(begunAt)}, which was interrupted`);
  const point = await from?.(begunAt ?? order.at);
  if (point !== undefined) checkMode(access, point.manifest);
  for (const text of point?.notes ?? []) order.note(text);
  const at = point === undefined ? (begunAt ?? order.at ?? 0n) : BigInt(point.manifest.timestamp);
  if (point === undefined) await checkInHistory(pd, at, "name a backup by --from");
  const nowTs = await patiently(() => pd.getTimestamps(1));
  const before = begunBefore ?? nowTs;
  const apply = async (
    past: Pairs,
    present: Pairs,
  ): Promise<Pick<Undone, "counts" | "examples">> => {
    if (!order.isConfirmed) return compare(past, present, nowTs, async () => {});
    const barrier = `${prefix}${at}-${before}`;
    await patiently(() =>
      pd.setGcBarrier(barrier, point === undefined ? at : before, RESUME_SECONDS),
    );
    order.onBegin(at, before);
    const written = { pairs: 0, bytes: 0, checksum: 0n };
    const found = await changingPart(access, part, async (writer) => {
      const queue = new ImportQueue({ ...writer, most: { ...writer.most, pairs: KEYS_AT_ONCE } });
      const differences = await compare(past, present, nowTs, (change) => {
        written.pairs++;
        written.bytes += change.key.length + (change.value?.length ?? 0);
        progress.show(written, () => undefined);
        return queue.put(change);
      });
      return queue.end().then(() => differences);
    });
    await patiently(() => pd.deleteGcBarrier(barrier));
    return found;
  };
  try {
    const found = await reading(access, part, range, nowTs, (present) =>
      point === undefined
        ? reading(access, part, range, at, (past) => apply(past, present))
        : apply(pastPairs(point, part, range), present),
    );
    return { at, before, ...found };
  } catch (error) {
    if (!(error instanceof GcTooEarlyError) || point !== undefined) throw error;
    const oldest = `the oldest moment in the cluster is ${momentText(error.gcSafePoint)}`;
    throw new ToolError(
      `GC has passed ${momentText(at)}, and ${oldest}; name a continuous backup by --from`,
    );
  }
}
