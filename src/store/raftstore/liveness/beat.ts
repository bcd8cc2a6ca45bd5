/** The message by which two stores watch each other, and its bytes. Pure. */
import { PEER_ROLE } from "../../../format/region/index.js";
import { EXTRA_MESSAGE, emptyMessage, type RaftMessage } from "../wire/message.js";
import type { Ailments } from "./ailments.js";

/** A stamp is a time on the clock of one process: ms since its start, from 1 on. 0 stands for none. */
export interface Beat {
  /** Tells the sender's process from the others that have run its store. Never 0. */
  readonly processId: number;
  readonly stamp: number;
  /** The sender's store-liveness-timeout. */
  readonly timeoutMs: number;
  /** Whether the sender's disk hangs. */
  readonly isStalled: boolean;
  /** Absent if the sender does not examine itself. It is then neither well nor sick. */
  readonly ailments?: Ailments | undefined;
  /** The receiver's process, as the sender has last heard it. The next two are stamps of that one. */
  readonly heardProcess: number;
  readonly heardStamp: number;
  /** The sender does not give the receiver up within the receiver's timeout from this stamp on. */
  readonly supportedStamp: number;
}

/**
 * PERSISTED: other stores read these as big-endian doubles, then a byte for `isStalled`, then one for `ailments` if it
 * is there, and ignore what follows.
 */
const NUMBERS = ["processId", "stamp", "timeoutMs", "heardProcess", "heardStamp", "supportedStamp"] as const;
const STALLED_AT = 8 * NUMBERS.length;
const AILMENTS_AT = STALLED_AT + 1;

/** A message between stores needs the ids of a region and of two peers. PD never hands this one out. */
const NO_ID = Number.MAX_SAFE_INTEGER;

export function beatMessage(fromStoreId: number, toStoreId: number, beat: Beat): RaftMessage {
  const extraCtx = Buffer.allocUnsafe(AILMENTS_AT + (beat.ailments === undefined ? 0 : 1));
  for (const [i, name] of NUMBERS.entries()) extraCtx.writeDoubleBE(beat[name], 8 * i);
  extraCtx[STALLED_AT] = Number(beat.isStalled);
  if (beat.ailments !== undefined) extraCtx[AILMENTS_AT] = beat.ailments;
  const message = emptyMessage({
    regionId: NO_ID,
    fromPeer: { id: NO_ID, storeId: fromStoreId, role: PEER_ROLE.voter },
    toPeer: { id: NO_ID, storeId: toStoreId, role: PEER_ROLE.voter },
    epoch: { confVer: 0, version: 0 },
  });
  return { ...message, extra: EXTRA_MESSAGE.Beat, extraCtx };
}

/** Returns the beat in a message; undefined if its bytes are none. */
export function beatOf({ extraCtx }: RaftMessage): Beat | undefined {
  if (extraCtx === undefined || extraCtx.length <= STALLED_AT) return undefined;
  const view = new DataView(extraCtx.buffer, extraCtx.byteOffset);
  const numbers = {} as Record<(typeof NUMBERS)[number], number>;
  for (const [i, name] of NUMBERS.entries()) {
    const value = view.getFloat64(8 * i);
    if (!Number.isFinite(value) || value < 0) return undefined;
    numbers[name] = value;
  }
  if (numbers.processId === 0) return undefined;
  return { isStalled: extraCtx[STALLED_AT] === 1, ailments: extraCtx[AILMENTS_AT], ...numbers };
}
