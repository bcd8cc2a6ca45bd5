/** The rows of members that are far from each other: writes beside etcd, and a new replica. */
import { MIB, utf8 } from "../../src/base/index.js";
import { Cable } from "../../test/support/net/cable.js";
import type { GoalOptions } from "../goals/options.js";
import type { Line, Load, Metric, Rows } from "../goals/rows.js";
import { type Mode, randomBytes, seededU32 } from "../harness.js";
import { type FarMembers, FarStores, farEtcd } from "./support/far_members.js";
import { sampleOf } from "./support/sample.js";

const VALUE_BYTES = 32_000;
const WRITERS = 64;
/** Values are changing parts of it, so that compression gains nothing. */
const NOISE = randomBytes(seededU32(), 4 * MIB);

/** An operation is a value that is written or copied. */
const BYTE_RATE: Metric = {
  unit: "MB/s",
  better: "higher",
  of: ({ perSecond }) => (perSecond * VALUE_BYTES) / 1e6,
};

/** Puts values while `goesOn`, and returns their number. */
async function write(members: FarMembers, writers: number, goesOn: (count: number) => boolean): Promise<number> {
  let count = 0;
  const writer = async (): Promise<void> => {
    do {
      const at = (count * VALUE_BYTES) % (NOISE.length - VALUE_BYTES);
      await members.put(utf8(`k${count++}`), NOISE.subarray(at, at + VALUE_BYTES));
    } while (goesOn(count));
  };
  await Promise.all(Array.from({ length: writers }, writer));
  return count;
}

function writesLine(roundTripMs: number, { seconds, threads = WRITERS }: GoalOptions): Line {
  const title = `puts of 32 kB, three members, round trip of ${roundTripMs} ms`;
  const measure: Load["measure"] = async (side) => {
    const cable = new Cable();
    const members = side.build === undefined ? await farEtcd(cable) : await FarStores.start(side, cable, 3);
    const round = (): Promise<number> => {
      const endMs = performance.now() + 1000 * seconds;
      return write(members, threads, () => performance.now() < endMs);
    };
    try {
      cable.roundTripMs = roundTripMs;
      await round();
      return await sampleOf(members, round);
    } finally {
      await members.stop();
      cable.close();
    }
  };
  const load: Load = { name: title, peers: ["etcd"], measure };
  return { title, load, metric: BYTE_RATE, goals: [{ factor: 0.5, of: "etcd" }] };
}

/** Counts from when PD knows of the new peer until it votes. */
function replicaLine(roundTripMs: number, bytes: number): Line {
  const title = `a new replica of ${bytes / MIB} MiB, round trip of ${roundTripMs} ms`;
  let elections = 0;
  const measure: Load["measure"] = async (side) => {
    if (side.build === undefined) throw new Error("this load has no peers");
    const cable = new Cable();
    const stores = await FarStores.start(side, cable, 2);
    try {
      const values = await write(stores, WRITERS, (count) => count * VALUE_BYTES < bytes);
      const term = await stores.term();
      cable.roundTripMs = roundTripMs;
      await stores.addStore();
      await stores.placed();
      const sample = await sampleOf(stores, () => stores.replicated().then(() => values));
      elections += (await stores.term()) - term;
      return sample;
    } finally {
      await stores.stop();
      cable.close();
    }
  };
  const load = { name: title, peers: [], isOnce: true, measure };
  return { title, load, metric: BYTE_RATE, beside: () => `${elections} elections` };
}

export function distanceRows(options: GoalOptions, mode: Mode): Rows {
  const replicaBytes = (mode === "smoke" ? 2 : 256) * MIB;
  const near = replicaLine(0, replicaBytes);
  return {
    far_put: [writesLine(50, options)],
    near_put: [writesLine(2, options)],
    new_replica: [near, { ...replicaLine(50, replicaBytes), goals: [{ factor: 0.5, of: near.load }] }],
  };
}
