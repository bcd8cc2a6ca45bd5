/** One node of Rutile or etcd, with the calls that queues need. */
import { utf8 } from "../../../src/base/index.js";
import { connect } from "../../../src/client/index.js";
import { methodInfo } from "../../../src/format/pb/index.js";
import { open } from "../../../src/open/index.js";
import { callUnary, openChannel } from "../../../src/pd_client/index.js";
import { ANY_PORTS } from "../../../test/support/process/rutile.js";
import { startEtcd } from "../../server/support/etcd.js";
import { MemberProcesses, type OwnSide } from "./members.js";

const TIMEOUT_MS = 60_000;
const VALUE = new Uint8Array(100).fill(1);
/** Of one transaction, by etcd's default. */
const ETCD_OPS_MAX = 128;
const ETCD_DESCEND = 2;

export interface QueueKind {
  readonly title: string;
  readonly isRaw: boolean;
  readonly env: Readonly<Record<string, string>>;
}

export interface QueueServer {
  put(keys: readonly string[]): Promise<void>;
  delete(keys: readonly string[]): Promise<void>;
  /** Reads the first pair, and returns whether there is one. */
  head(prefix: string, reverse: boolean): Promise<boolean>;
  /** Kills and starts it, so that no clean stop compacts the history away. */
  restart?(): Promise<void>;
  cpuUs(): Promise<number>;
  stop(): Promise<void>;
}

export async function ownQueues(side: OwnSide, { env, isRaw }: QueueKind): Promise<QueueServer> {
  const members = new MemberProcesses(side);
  const start = async () => {
    const node = members.spawn("node", ["start", ...ANY_PORTS], { env });
    const pd = (await node.ready()).pd as string;
    const options = { connectTimeoutMs: TIMEOUT_MS };
    return { node, db: await (isRaw ? connect(pd, options) : open(`rutile://${pd}`, options)) };
  };
  let { db, node } = await start();
  return {
    put: (keys) => db.batchPut(keys.map((key) => ({ key, value: VALUE }))),
    delete: (keys) => db.batchDelete(keys),
    async head(prefix, reverse) {
      const range = { prefix, limit: 1 };
      return (await (reverse ? db.reverseScan(range) : db.scan(range)).toArray()).length > 0;
    },
    async restart() {
      await db.close();
      await node.kill();
      ({ db, node } = await start());
    },
    cpuUs: async () => members.cpuUs(),
    async stop() {
      await db.close();
      await members.stop();
    },
  };
}

export async function etcdQueues(): Promise<QueueServer> {
  const etcd = await startEtcd();
  const channel = openChannel(`127.0.0.1:${etcd.port}`);
  const write = async (keys: readonly string[], isPut: boolean): Promise<void> => {
    for (let at = 0; at < keys.length; at += ETCD_OPS_MAX) {
      const success = keys
        .slice(at, at + ETCD_OPS_MAX)
        .map((key) =>
          isPut ? { requestPut: { key: utf8(key), value: VALUE } } : { requestDeleteRange: { key: utf8(key) } },
        );
      const answer = await callUnary(channel, methodInfo("etcdserverpb.KV", "Txn"), { success }, TIMEOUT_MS);
      if (!answer.ok) throw new Error(answer.error.message);
    }
  };
  return {
    put: (keys) => write(keys, true),
    delete: (keys) => write(keys, false),
    async head(prefix, reverse) {
      const range = {
        key: utf8(prefix),
        rangeEnd: utf8(`${prefix}~`),
        limit: 1,
        sortOrder: reverse ? ETCD_DESCEND : 0,
      };
      const answer = await callUnary(channel, methodInfo("etcdserverpb.KV", "Range"), range, TIMEOUT_MS);
      if (!answer.ok) throw new Error(answer.error.message);
      return answer.value.kvs.length > 0;
    },
    cpuUs: async () => (await etcd.stats()).cpuUs,
    stop() {
      channel.close();
      return etcd.stop();
    },
  };
}
