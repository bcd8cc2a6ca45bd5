/** What `failover/calm` does to a cluster. Each strain lasts while `goesOn`, and returns counts of its own. */
import { rm } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { PEER_ROLE } from "../../../src/format/region/index.js";
import { open } from "../../../src/open/index.js";
import type { LocatedRegion } from "../../../src/pd_client/index.js";
import type { Host } from "../../../test/support/procedures/host.js";
import { until } from "../../../test/support/procedures/site.js";
import { runRutile } from "../../../test/support/process/rutile.js";
import { tmpDir } from "../../../test/support/tmp.js";
import { keyOf } from "../../cluster/pd_delay.js";
import { randomBytes, seededU32 } from "../../harness.js";
import { type Cluster, HOSTS } from "./cluster.js";
import { signalAll } from "./faults.js";
import type { Counts } from "./terms.js";

type Strain = (cluster: Cluster, goesOn: () => boolean, ms: number) => Promise<Counts>;

const WRITERS = 512;
const BATCH_PAIRS = 16;
const VALUE_BYTES = 100;
/** Each writer overwrites this many batches in turn, which bounds the size of a backup. */
const BATCHES = 64;
const ROUND_TRIP_MS = 200;
const PAUSE_MS = 500;
/** With the pause it is no multiple of any timer, so that pauses meet all their phases. */
const BETWEEN_PAUSES_MS = 1630;
const FLAP_DOWN_MS = 5000;
const FLAP_UP_MS = 30_000;
const POLL_MS = 500;

async function flood(cluster: Cluster, goesOn: () => boolean): Promise<Counts> {
  const regions = (await cluster.regions()).length;
  const db = await open(cluster.endpoints);
  const value = randomBytes(seededU32(), VALUE_BYTES);
  const counts = { batches: 0, "failed batches": 0 };
  const write = async (writer: number): Promise<void> => {
    for (let turn = 0; goesOn(); turn++) {
      const pairs = Array.from({ length: BATCH_PAIRS }, (_, at) => ({
        key: keyOf(writer % regions, `/flood/${writer}/${turn % BATCHES}/${at}`),
        value,
      }));
      await db.batchPut(pairs).then(
        () => counts.batches++,
        () => counts["failed batches"]++,
      );
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, (_, writer) => write(writer)));
  await db.close();
  return counts;
}

async function backUp({ endpoints }: Cluster, goesOn: () => boolean): Promise<Counts> {
  const counts = { backups: 0, "failed backups": 0 };
  do {
    const dir = tmpDir("backup");
    const { code, stderr } = await runRutile(["ctl", "--pd", endpoints.join(), "backup", dir]);
    if (code !== 0) console.log(`a backup failed: ${stderr}`);
    counts[code === 0 ? "backups" : "failed backups"]++;
    await rm(dir, { recursive: true });
  } while (goesOn());
  return counts;
}

/** Moves a follower to a fourth store. PD may move more by itself. */
async function addReplica(cluster: Cluster): Promise<void> {
  const store = await cluster.addStore();
  await until("the new store has a voter", async () => {
    const { id, leader, peers } = (await cluster.regions()).at(-1) as LocatedRegion;
    const own = peers.find(({ storeId }) => storeId === store.id);
    if (own !== undefined) return own.role === PEER_ROLE.voter;
    const from = peers.find((peer) => peer.id !== leader?.id)?.storeId as number;
    await cluster.ctl("operator", "add", "transfer-peer", id, from, store.id);
    return false;
  });
}

const overload: Strain = async (cluster, goesOn, ms) => {
  // Backups and the replica begin when there is data to copy.
  const filled = sleep(ms / 3);
  const [batches, backups] = await Promise.all([
    flood(cluster, goesOn),
    filled.then(() => backUp(cluster, goesOn)),
    filled.then(() => addReplica(cluster)),
  ]);
  return { ...batches, ...backups };
};

const far: Strain = async ({ cable }, _, ms) => {
  cable.roundTripMs = ROUND_TRIP_MS;
  await sleep(ms);
  return {};
};

const pauses: Strain = async (cluster, goesOn) => {
  let count = 0;
  while (goesOn()) {
    const members = cluster.host(count++ % HOSTS.length);
    signalAll(members, "SIGSTOP");
    await sleep(PAUSE_MS);
    signalAll(members, "SIGCONT");
    await sleep(BETWEEN_PAUSES_MS);
  }
  return { pauses: count };
};

/** A store is frozen for five seconds, or until it has lost all leaders, and then runs for a while. */
const flap: Strain = async (cluster, goesOn, ms) => {
  const store = cluster.stores[0] as Host;
  const leads = async (): Promise<boolean> =>
    (await cluster.regions()).some(({ leader }) => leader?.storeId === store.id);
  const counts = { returns: 0, "returns with leaders": 0 };
  while (goesOn()) {
    store.signal("SIGSTOP");
    await sleep(Math.min(ms, FLAP_DOWN_MS));
    await until("the frozen store has no leader", async () => !(await leads()));
    store.signal("SIGCONT");
    let hasLed = false;
    for (let upMs = 0; upMs < FLAP_UP_MS && goesOn(); upMs += POLL_MS) {
      await sleep(POLL_MS);
      hasLed ||= await leads();
    }
    counts.returns++;
    if (hasLed) counts["returns with leaders"]++;
  }
  return counts;
};

export const STRAINS = { overload, far, pauses, flap };
