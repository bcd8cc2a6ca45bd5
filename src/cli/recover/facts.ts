/** What one store knows of its cluster: asked while it runs, else read from its directory. */

import { join } from "node:path";
import { type Clock, MIB, NULL_LOGGER, NULL_METRICS, ToolError } from "../../base/index.js";
import { realTimers } from "../../base/timers/index.js";
import { type Engine, holdsDatabase, openEngine } from "../../engine/index.js";
import { DATA_MAX_KEY, DATA_MIN_KEY } from "../../format/codec/index.js";
import { methodInfo, toBigInt } from "../../format/pb/index.js";
import { idFromPb, type Region, regionFromPb, type StoreMemory, storeMemoryFromPb } from "../../format/region/index.js";
import { ENGINE_DIR, REAL_CLOCK } from "../../node/index.js";
import { addressOf } from "../../pd_client/index.js";
import { JobScheduler } from "../../store/jobs/index.js";
import { loadRegions, readStoreIdent, readStoreMemory } from "../../store/raftstore/index.js";
import { type Properties, propertiesOf } from "../../store/storage/index.js";
import type { EngineChoice } from "../ctl/context.js";
import { type DebugClient, NO_TIMEOUT } from "../ctl/debug_client.js";

export interface StoreFacts {
  readonly clusterId: bigint;
  readonly storeId: number;
  readonly regions: readonly Region[];
  /** Absent or empty: nothing is known beyond its regions. */
  readonly memory?: StoreMemory;
  /** Of all its data. */
  readonly properties: Properties;
}

const SERVICE = "debugpb.Debug";

async function asked(address: string, debug: DebugClient): Promise<StoreFacts> {
  const { clusterId } = await debug.ask(address, methodInfo(SERVICE, "GetClusterInfo"), {});
  const { storeId } = await debug.ask(address, methodInfo(SERVICE, "GetStoreInfo"), {});
  const { regions: ids } = await debug.ask(address, methodInfo(SERVICE, "GetAllRegionsInStore"), {});
  const regions: Region[] = [];
  for (const regionId of ids) {
    const { regionLocalState: state } = await debug.ask(address, methodInfo(SERVICE, "RegionInfo"), { regionId });
    if (state?.region) regions.push(regionFromPb(state.region));
  }
  const whole = await debug.ask(address, methodInfo(SERVICE, "GetRangeProperties"), {}, NO_TIMEOUT);
  const properties = Object.fromEntries(whole.properties.map(({ key, value }) => [key, value]));
  const recall = methodInfo("rutilepb.StoreMarks", "Recall");
  const recalled = await debug.askIfKnown(address, recall, { clusterId, storeId });
  const memory = storeMemoryFromPb(recalled ?? null);
  const ident = { clusterId: toBigInt(clusterId), storeId: idFromPb(storeId) };
  return { ...ident, regions, memory, properties };
}

async function read(directory: string, choice: EngineChoice): Promise<StoreFacts> {
  const path = join(directory, ENGINE_DIR);
  const noStore = new ToolError(`${directory} is neither host:port nor the data directory of a store`);
  // Opening would create a database.
  if (!holdsDatabase(path)) throw noStore;
  const engine = await openEngine({
    path,
    ...choice,
    blockCacheBytes: 8 * MIB,
    writeBufferBytes: 8 * MIB,
    onFatal: () => {},
  });
  try {
    const facts = await factsIn(engine, REAL_CLOCK);
    if (facts === undefined) throw noStore;
    return facts;
  } finally {
    await engine.close();
  }
}

/** Returns what the store of an engine knows; undefined if the engine is not that of a store. */
export async function factsIn(engine: Engine, clock: Clock): Promise<StoreFacts | undefined> {
  const snapshot = engine.snapshot();
  try {
    const ident = readStoreIdent(snapshot);
    if (ident === undefined) return undefined;
    const { applying, normal } = loadRegions(engine);
    const all = { start: DATA_MIN_KEY, end: DATA_MAX_KEY };
    const scheduler = new JobScheduler({
      clock,
      timers: realTimers,
      nextTurn: setImmediate,
      logger: NULL_LOGGER,
      metrics: NULL_METRICS,
    });
    const properties = await propertiesOf(snapshot, all, new AbortController().signal, scheduler);
    return {
      ...ident,
      regions: [...normal, ...applying],
      memory: readStoreMemory(engine),
      properties,
    };
  } finally {
    snapshot.close();
  }
}

export function factsOf(store: string, debug: DebugClient, choice: EngineChoice): Promise<StoreFacts> {
  const address = addressOf(store);
  return address === undefined ? read(store, choice) : asked(address, debug);
}
