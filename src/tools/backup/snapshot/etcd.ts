/** Reads and writes the keys of PD's etcd API, where SQL nodes keep their state. */
import { equalBytes, MIB, nextKey, ToolError, utf8 } from "../../../base/index.js";
import { fromBigInt, methodInfo, type mvccpb, toBigInt } from "../../../format/pb/index.js";
import { addressOf, callUnary, openChannel, type PdClient } from "../../../pd_client/index.js";
import type { DataPair, Reader, Writer } from "../../import_export/index.js";
import { patiently } from "../../import_export/index.js";
import type { LeaveOut } from "./notes.js";

const RANGE = methodInfo("etcdserverpb.KV", "Range");
const PUT = methodInfo("etcdserverpb.KV", "Put");
const PAGE = 256;
const TIMEOUT_MS = 30_000;
/** As a key: the first one; as an end: no end. */
const ZERO = Uint8Array.of(0);
/** Where PD itself keeps Regions and stores, which belong to one cluster. */
const OF_PD = /^\/pd\/(cluster_id$|\d+\/)/;
/** Writing it takes GC leadership from PD, which a restore must not do. */
const SAVED_SAFE_POINT = utf8("/tidb/store/gcworker/saved_safe_point");

const RESOURCE_CONTROLLER = utf8("resource_group/controller");

/** Whether a key means something in another cluster. */
function isMovable({ key }: mvccpb.KeyValue): boolean {
  return !OF_PD.test(Buffer.from(key).toString("latin1")) && !equalBytes(key, SAVED_SAFE_POINT);
}

/** Whether every PD has this key, also one whose etcd API nobody uses. */
export function isPdsOwn({ key }: DataPair): boolean {
  return equalBytes(key, RESOURCE_CONTROLLER);
}

export interface Etcd extends Reader, Writer {
  close(): void;
}

export async function openEtcd(pd: PdClient, leaveOut: LeaveOut = () => {}): Promise<Etcd> {
  const members = await patiently(() => pd.getMembers());
  const leader = members.find(({ isLeader }) => isLeader) ?? members[0];
  const address = leader?.clientUrls.map(addressOf).find((url) => url !== undefined);
  if (address === undefined) throw new ToolError("PD reports no client URL");
  const channel = openChannel(address, pd.tls);
  const mustCall = async <Q, A>(info: Parameters<typeof callUnary<Q, A>>[1], request: Q): Promise<A> => {
    const reply = await callUnary(channel, info, request, TIMEOUT_MS);
    if (reply.ok) return reply.value;
    throw new ToolError(`PD's etcd API: ${reply.error.message}`);
  };
  return {
    timestamp: undefined,
    async *read() {
      // All pages are read at the same revision; 0 is the current one.
      let revision = 0n;
      let leased = 0;
      for (let key = ZERO; ;) {
        const body = { key, rangeEnd: ZERO, limit: PAGE, revision: fromBigInt(revision) };
        const { header, kvs, more } = await mustCall(RANGE, body);
        if (revision === 0n) revision = toBigInt(header?.revision ?? 0);
        const last = kvs.at(-1);
        if (last === undefined) break;
        const movable = kvs.filter(isMovable);
        const lasting = movable.filter(({ lease }) => toBigInt(lease) === 0n);
        leased += movable.length - lasting.length;
        yield lasting.map(({ key: name, value }): DataPair => ({ key: name, value, expires: 0 }));
        if (!more) break;
        key = Uint8Array.from(nextKey(last.key));
      }
      if (leased > 0) leaveOut(`${leased} of the etcd API's keys, which expire with their leases`);
    },
    most: { pairs: PAGE, bytes: MIB, writes: 1 },
    expired: 0,
    async write(pairs) {
      await Promise.all(pairs.map(({ key, value }) => mustCall(PUT, { key, value })));
    },
    close: () => channel.close(),
  };
}
