/**
 * The rows of data beyond the caches: gets, scans and updates on pairs of 1 kB that fit, and on twenty times
 * as many. The files stay in the system's cache, so this measures the store and not the disk. etcd has no
 * cache of its own.
 */
import { utf8 } from "../../src/base/index.js";
import { methodInfo } from "../../src/format/pb/index.js";
import { open } from "../../src/open/index.js";
import { callUnary, openChannel } from "../../src/pd_client/index.js";
import { ANY_PORTS } from "../../test/support/process/rutile.js";
import type { GoalOptions } from "../goals/options.js";
import { type Line, type Load, type Rows, type Sample, SERVER_TIME, type Side } from "../goals/rows.js";
import { type Mode, randomBytes, seededU32 } from "../harness.js";
import { startEtcd } from "../server/support/etcd.js";
import { MemberProcesses, type OwnSide } from "./support/members.js";
import { sampleOf } from "./support/sample.js";

const CALLS = ["get", "scan", "update"] as const;
type Call = (typeof CALLS)[number];

const TITLES: Record<Call, string> = {
  get: "a get",
  scan: "a scan of ten rows",
  update: "an update",
};
const CALLERS = 64;
const VALUE_BYTES = 1000;
/** Below etcd's limit for the operations of a transaction. */
const BATCH_PAIRS = 125;
const TIMEOUT_MS = 60_000;
const CACHES = {
  RUTILE_STORAGE_BLOCK_CACHE_CAPACITY: "8MiB",
  RUTILE_IN_MEMORY_ENGINE_CAPACITY: "8MiB",
};

interface Subject extends Record<Call, (key: Uint8Array, value: Uint8Array) => Promise<unknown>> {
  put(pairs: { key: Uint8Array; value: Uint8Array }[]): Promise<unknown>;
  cpuUs(): Promise<number>;
  stop(): Promise<void>;
}

const keyOf = (n: number): Uint8Array => utf8(`user/${String(n).padStart(9, "0")}`);

async function startOwn(side: OwnSide, fill: (subject: Subject) => Promise<void>): Promise<Subject> {
  const members = new MemberProcesses(side);
  for (let isFilled = false; ; isFilled = true) {
    const member = members.spawn("node", ["start", ...ANY_PORTS], { env: CACHES });
    const db = await open(`rutile://${(await member.ready()).pd}`, {
      connectTimeoutMs: TIMEOUT_MS,
    });
    const subject: Subject = {
      get: (key) => db.get(key),
      scan: (start) => db.scan({ start, limit: 10 }).toArray(),
      update: (key, value) => db.put(key, value),
      put: (pairs) => db.batchPut(pairs),
      cpuUs: async () => members.cpuUs(),
      stop: () => db.close().finally(() => members.stop()),
    };
    if (isFilled) return subject;
    await fill(subject);
    // A stop empties the memtable, which would be a further cache.
    await db.close();
    await member.stop();
  }
}

async function startPeer(fill: (subject: Subject) => Promise<void>): Promise<Subject> {
  const etcd = await startEtcd(1);
  const channel = openChannel(`127.0.0.1:${etcd.port}`);
  const must = async (call: Promise<{ readonly ok: boolean }>): Promise<void> => {
    const answer = await call;
    if (!answer.ok) throw new Error(JSON.stringify(answer));
  };
  const range = methodInfo("etcdserverpb.KV", "Range");
  const txn = methodInfo("etcdserverpb.KV", "Txn");
  // etcd counts all keys of a range whatever the limit, so the range holds the ten that share a prefix.
  const tenAround = (key: Uint8Array) => ({ key: key.slice(0, -1), rangeEnd: key.with(-1, 0xff) });
  const subject: Subject = {
    get: (key) => must(callUnary(channel, range, { key }, TIMEOUT_MS)),
    scan: (key) => must(callUnary(channel, range, tenAround(key), TIMEOUT_MS)),
    update: (key, value) => subject.put([{ key, value }]),
    put: (pairs) => must(callUnary(channel, txn, { success: pairs.map((requestPut) => ({ requestPut })) }, TIMEOUT_MS)),
    cpuUs: async () => (await etcd.stats()).cpuUs,
    stop() {
      channel.close();
      return etcd.stop();
    },
  };
  await fill(subject);
  return subject;
}

/** Loading takes longest, so one server answers all calls. */
async function samplesOf(side: Side, pairs: number, seconds: number): Promise<Map<Call, Sample>> {
  const random = seededU32();
  const fill = async ({ put }: Subject): Promise<void> => {
    const values = Array.from({ length: BATCH_PAIRS }, () => randomBytes(random, VALUE_BYTES));
    for (let n = 0; n < pairs; n += BATCH_PAIRS) await put(values.map((value, i) => ({ key: keyOf(n + i), value })));
  };
  const subject = await (side.build === undefined ? startPeer(fill) : startOwn(side, fill));
  const value = randomBytes(random, VALUE_BYTES);
  const round = async (call: Call): Promise<number> => {
    const endMs = performance.now() + 1000 * seconds;
    let count = 0;
    const caller = async (): Promise<void> => {
      do {
        await subject[call](keyOf(random() % pairs), value);
        count++;
      } while (performance.now() < endMs);
    };
    await Promise.all(Array.from({ length: CALLERS }, caller));
    return count;
  };
  try {
    const samples = new Map<Call, Sample>();
    for (const call of CALLS) {
      if (side.build !== undefined) await round(call);
      samples.set(call, await sampleOf(subject, () => round(call)));
    }
    return samples;
  } finally {
    await subject.stop();
  }
}

export function coldRows({ seconds }: GoalOptions, mode: Mode): Rows {
  const fitting = mode === "smoke" ? BATCH_PAIRS : 40 * BATCH_PAIRS;
  const linesOf = (where: string, pairs: number): Line[] => {
    const measured = new Map<string, Map<Call, Sample>>();
    return CALLS.map((call) => {
      const measure: Load["measure"] = async (side) => {
        const id = side.name + side.build;
        if (!measured.has(id)) measured.set(id, await samplesOf(side, pairs, seconds));
        return measured.get(id)?.get(call) as Sample;
      };
      const title = `${TITLES[call]} ${where} the caches`;
      return {
        title,
        load: { name: title, peers: ["etcd"], isOnce: true, measure },
        metric: SERVER_TIME,
      };
    });
  };
  const beyond = linesOf("beyond", 20 * fitting);
  return {
    beyond_caches: linesOf("within", fitting).flatMap((within, i) => [
      within,
      { ...(beyond[i] as Line), goals: [{ factor: 4, of: within.load }] },
    ]),
  };
}
