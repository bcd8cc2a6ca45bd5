/** PD and a store in this process, with their real ports, for tests of what changes while they run. */
import { join } from "node:path";
import { loadProgramKeys } from "../../../src/base/config/index.js";
import type { Logger } from "../../../src/base/index.js";
import { type kvrpcpb, toBigInt } from "../../../src/format/pb/index.js";
import { memberEnvironment, type RootLogger, startPdNode, startTikvNode } from "../../../src/node/index.js";
import { eventually } from "../eventually.js";
import { LogLines } from "../log_lines.js";
import { PdTestClient } from "../pd/embedded.js";

export type Keys = Readonly<Record<string, string | number | boolean>>;

export interface LiveNode {
  readonly pdAddress: string;
  /** host:port of the store's gRPC server. */
  readonly address: string;
  /** host:port of the store's status server. */
  readonly status: string;
  readonly pd: PdTestClient;
  /** A client of the store's gRPC port. */
  readonly store: PdTestClient;
  readonly logs: LogLines;
  /** Returns the context of the first Region. */
  context(): Promise<kvrpcpb.IContext>;
  /** Returns the JSON of a path of the status server. */
  get<T>(path: string): Promise<T>;
  /** Sends POST /config; returns the status and the text of the answer. */
  post(body: object | string, query?: string): Promise<string>;
  /** As `post`; throws unless the store accepts the change. */
  set(keys: Readonly<Record<string, Keys[string] | null>>): Promise<void>;
}

const ANY = "127.0.0.1:0";
const PORTS = { "client-urls": ANY, "server.addr": ANY, "server.status-addr": ANY };

function rootOver(logs: Logger): RootLogger {
  return Object.assign(logs, { setLevel: () => {}, reopen: () => {} });
}

/** Runs `use` with a node that has `keys` in its configuration, and its data in `dir` or in memory. */
export async function withLiveNode(keys: Keys, use: (node: LiveNode) => Promise<void>, dir = ""): Promise<void> {
  const loaded = loadProgramKeys({ ...PORTS, ...keys });
  if (!loaded.ok) throw new Error(loaded.error);
  const { given, values } = loaded.value;
  const logs = new LogLines();
  const env = memberEnvironment(rootOver(logs), 60_000, (error) => {
    throw error;
  });
  const clients: PdTestClient[] = [];
  const clientOf = (address: string, clusterId = 0n): PdTestClient => {
    const client = new PdTestClient(address, clusterId);
    clients.push(client);
    return client;
  };
  try {
    const { address: pdAddress } = await startPdNode(values, dir && join(dir, "pd"), "pd", env);
    const options = {
      config: values,
      given,
      dataDir: dir && join(dir, "store"),
      pdEndpoints: [pdAddress],
    };
    const { address, statusAddress } = await startTikvNode(options, env);
    const { header } = await clientOf(pdAddress).call("GetMembers", {});
    const pd = clientOf(pdAddress, toBigInt(header?.clusterId ?? 0));
    const status = statusAddress as string;
    const post: LiveNode["post"] = async (body, query = "") => {
      const init = { method: "POST", body: typeof body === "string" ? body : JSON.stringify(body) };
      const answer = await fetch(`http://${status}/config${query}`, init);
      return `${answer.status} ${await answer.text()}`.trim();
    };
    await use({
      ...{ pdAddress, address, status, pd, logs, post },
      store: clientOf(address),
      context: () =>
        eventually("a leader", async () => {
          const { leader, region } = await pd.call("GetRegion", { regionKey: new Uint8Array(0) });
          return leader && region && { regionId: region.id, regionEpoch: region.regionEpoch, peer: leader };
        }),
      get: async <T>(path: string) => (await (await fetch(`http://${status}${path}`)).json()) as T,
      set: async (changes) => {
        const answer = await post(changes);
        if (answer !== "200") throw new Error(answer);
      },
    });
  } finally {
    for (const client of clients) client.close();
    await env.shutdown.run();
  }
}
