/** Reads that a write depends on: compare-and-swap, transactional commands, the TTL pass. */
import type { ReadDelegate } from "../../raftstore/index.js";
import { STALE } from "../../region/index.js";
import { regionFailure } from "../errors.js";
import type { ReadReply } from "../request.js";
import type { KvEngine, ReadHeader } from "./kv_engine.js";

/**
 * Reads on the leader, which at the call of `use` still leads in the term in which the request
 * came. A write that carries this term is refused if another peer has led since the read.
 */
export function readAsLeader<T>(
  kv: Pick<KvEngine, "check" | "read">,
  header: ReadHeader,
  use: (peer: ReadDelegate) => ReadReply<T>,
): ReadReply<T> {
  const found = kv.check(header);
  if (!found.ok) return found;
  const { term } = found.value;
  const isForReplica = header.replicaRead || header.staleRead;
  const forLeader = isForReplica ? { ...header, replicaRead: false, staleRead: false } : header;
  return kv.read(forLeader, (peer) => {
    // Leadership moved while the read waited for the log: writes of another leader may not be
    // applied yet.
    if (peer.term !== term || !peer.isLeader) return regionFailure(STALE);
    return use(peer);
  });
}
