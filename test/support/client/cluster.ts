/** A scripted PD, scripted stores and a client on them, closed after the test. */
import { type Client, type ConnectOptions, connect } from "../../../src/client/index.js";
import { FakeCluster } from "./fake_cluster.js";
import { ScriptedPd } from "./scripted_pd.js";
import { ScriptedStore } from "./scripted_store.js";

/** Options of connect() for tests of other things: a busy machine may need more than 3 s. */
export const PATIENT = { connectTimeoutMs: 60_000 } as const;

const NEVER = Number.POSITIVE_INFINITY;
/** Options for a client whose calls end only by an answer, or by a limit that the test sets. */
export const NO_DEADLINES = {
  timeoutMs: NEVER,
  requestTimeoutMs: NEVER,
  pdTimeoutMs: NEVER,
} as const;

export interface ClientCluster {
  readonly cluster: FakeCluster;
  readonly pd: ScriptedPd;
  readonly stores: readonly ScriptedStore[];
  readonly client: Client;
}

/** Runs `body` on a cluster of `storesCount` stores with one region, led by the first. */
export async function withCluster(
  body: (parts: ClientCluster) => Promise<void>,
  config: ConnectOptions & { readonly storesCount?: number } = {},
): Promise<void> {
  const { storesCount = 1, ...options } = config;
  const cluster = new FakeCluster();
  const stores: ScriptedStore[] = [];
  for (let id = 1; id <= storesCount; id++) stores.push(await ScriptedStore.start(id, cluster));
  cluster.bootstrap();
  const pd = await ScriptedPd.start(cluster);
  let client: Client | undefined;
  try {
    client = await connect({ pdEndpoints: [pd.address], apiVersion: "V1", ...NO_DEADLINES, ...options });
    await body({ cluster, pd, stores, client });
  } finally {
    await client?.close();
    for (const store of stores) store.stop();
    pd.stop();
  }
}

/** Returns what a promise rejects with, as "code: message"; "resolved" if it does not. */
export async function rejection(promise: Promise<unknown>): Promise<string> {
  try {
    await promise;
    return "resolved";
  } catch (error) {
    const { code, message } = error as { code?: string; message: string };
    return `${code}: ${message}`;
  }
}
