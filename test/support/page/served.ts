/** The page on a port of its own, over a cluster that is only described. */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { NULL_LOGGER } from "../../../src/base/index.js";
import { FlowHistory } from "../../../src/pd/core/index.js";
import { type PageDeps, pageListener, StoreHttp } from "../../../src/pd/dashboard/index.js";
import type { PdView, RegionInfo, StoreView } from "../../../src/pd/index.js";
import { StoreSurvey } from "../../../src/pd/server/tolerance/store_survey.js";

export function storeOf(id: number, statusAddress = ""): StoreView {
  return {
    id,
    address: `127.0.0.1:${20_000 + id}`,
    statusAddress,
    state: "Up",
    labels: { zone: `z${id}` },
    silenceMs: 2500,
    startedMs: 0,
    capacity: 1000,
    available: 250,
    used: 700,
    isBusy: false,
    regions: 1,
    leaders: 1,
  };
}

export interface FakeView {
  readonly stores?: readonly StoreView[];
  readonly regions?: readonly RegionInfo[];
}

/** Returns a view of the given stores and regions; every hundredth region has a replica that is down. */
export function viewOf({ regions = [], stores = [] }: FakeView): PdView {
  const history = new FlowHistory();
  const nowMs = Date.now();
  for (const region of regions) history.observe(region, 60, nowMs);
  const survey = new StoreSurvey(() => performance.now(), undefined);
  return {
    clusterId: "7",
    gcSafePoint: "0",
    member: () => ({
      name: "pd",
      id: 1n,
      clientUrls: ["http://pd.example.com:2379"],
      peerUrls: [],
    }),
    stores: () => stores,
    survey: () => survey.run(stores),
    verdict: async () => ({ may_fail: true, findings: [], hosts: [] }),
    regions: () => regions,
    problemsOf: ({ meta }) => (meta.id % 100 === 0 ? ["down-peer"] : []),
    heatMap: (kind) => history.heatMap(kind, nowMs, regions),
    keyspaces: async () => ["DEFAULT"],
    operators: () => {
      return { running_total: 0, running: [], finished: [], waiting_total: 0, waiting: [] };
    },
    holds: () => ({ pauses: [], temporary: [] }),
    config: () => ({ name: "pd", schedule: { "leader-schedule-limit": 4 } }),
  };
}

/** Serves the page for the time of `use`; `given` replaces parts of its dependencies. */
export async function withPage(
  view: PdView,
  use: (address: string) => Promise<void>,
  given: Partial<PageDeps> = {},
): Promise<void> {
  const deps: PageDeps = {
    view,
    http: new StoreHttp(undefined),
    keys: undefined,
    nowMs: () => Date.now(),
    startedMs: 0,
    logger: NULL_LOGGER,
  };
  const server = createServer(pageListener({ ...deps, ...given }));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  try {
    await use(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  } finally {
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
  }
}
