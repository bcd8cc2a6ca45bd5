/** `rutile up --test-api`: a Cluster with its control server, until a signal. */

import { resolve } from "node:path";
import type { Loaded } from "../base/config/index.js";
import { announceUp, openUp, settleUp, shownTls, type UpInfo, upStoreDir } from "../node/index.js";
import type { RunOptions, UpOptions, UpOutput } from "../node/local/index.js";
import { Cluster } from "./cluster.js";

/**
 * Like runUp, but PD and the stores advertise proxies, which can be made to fail on request. If a store terminates,
 * this is only reported, because a test may have requested it. `port` is the port of the control server.
 */
export async function runTestUp(
  config: Loaded<"start">,
  options: UpOptions & { readonly port: number },
  run: RunOptions,
  output: UpOutput,
): Promise<void> {
  const { dataDir, port, ...rest } = options;
  const memory = dataDir === "";
  const env = openUp(config, run);
  const hooks = {
    onLog: output.onLine,
    onDeath: (member: string, why: string) => output.onNotice(`${member} ended with ${why}`),
  };
  const cluster = new Cluster({ ...rest, ...hooks, dataDir, memory }, config);
  env.shutdown.add("cluster", () => cluster.stop());
  await announceUp(env, output, async () => {
    await cluster.start();
    const info = infoOf(cluster, dataDir, await cluster.http(port));
    return settleUp({ ...info, ...shownTls(config.values) }, config, env, output);
  });
}

function infoOf(cluster: Cluster, dataDir: string, testApi: string): UpInfo {
  const [first] = cluster.stores;
  return {
    pd: cluster.pdEndpoints[0] as string,
    store: first?.address ?? null,
    status: first?.statusAddress ?? null,
    listen: null,
    data_dir: dataDir === "" ? "" : resolve(dataDir),
    engine: first?.engine ?? null,
    test_api: testApi,
    stores: cluster.stores.map(({ address, index, pid, statusAddress }) => ({
      name: `store-${index + 1}`,
      pid: pid ?? process.pid,
      store: address,
      status: statusAddress,
      data_dir: dataDir === "" ? "" : upStoreDir(dataDir, index),
    })),
  };
}
