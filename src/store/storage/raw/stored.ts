/** Reads the stored values of a few raw keys: for gets, and for the comparison of a swap. Hot path. */
import { ok } from "../../../base/index.js";
import type { CfName } from "../../../engine/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";
import type { RawPointReader } from "../../raw/index.js";
import type { ReadReply, Reply, RequestContext } from "../request.js";
import { storedOn } from "./batch_get.js";
import type { RawDeps } from "./context.js";

/** A checked point read: where to read and which encoded keys. */
export interface PointRead {
  readonly ctx: Pick<RequestContext, "isOfDashboard" | "maxExecutionMs">;
  readonly peer: ReadDelegate;
  readonly cf: CfName;
  readonly keys: readonly Uint8Array[];
}

type Stored = (Uint8Array | undefined)[];

/** Calls `use` with the values as they are at this call: in this turn, or after a wait for the disk. */
export function withStored<T>(
  { format, kv }: Pick<RawDeps, "format" | "kv">,
  { cf, ctx, keys, peer }: PointRead,
  use: (stored: Stored) => Reply<T>,
): ReadReply<T> {
  const snapshot = format.versioned ? kv.snapshot(peer) : kv.snapshotForGets(peer);
  if (snapshot === undefined) return use(valuesOf(kv.latest(), cf, keys));
  const read = kv.waits.read(snapshot, kv.waits.deadlineOf(ctx), () =>
    ok(format.versioned ? storedOn(format, snapshot, cf, keys) : valuesOf(snapshot, cf, keys)),
  );
  const answer = (reply: Reply<Stored>): Reply<T> => (reply.ok ? use(reply.value) : reply);
  return read instanceof Promise ? read.then(answer) : answer(read);
}

function valuesOf(reader: RawPointReader, cf: CfName, keys: readonly Uint8Array[]): Stored {
  return keys.length === 1 ? [reader.get(cf, keys[0] as Uint8Array)] : reader.multiGet(cf, keys);
}
