/**
 * The configuration in effect, for /config of store and PD: chosen ports, directories, sizes that
 * follow the machine, the binding that opened. Keys and notation are those of the configuration
 * file.
 */

import {
  blockCacheBytes,
  configToJson,
  PD_FIELDS,
  type PdConfig,
  TIKV_FIELDS,
  type TikvConfig,
} from "../base/config/index.js";
import { withoutSecrets } from "../base/index.js";

export interface StoreFacts {
  /** Empty in memory. */
  readonly dataDir: string;
  readonly pdEndpoints: readonly string[];
  /** The binding that opened. */
  readonly binding: TikvConfig["engine.binding"];
  /** Where gRPC listens, and the address that others use. */
  readonly addr: string;
  readonly advertiseAddr: string;
  readonly statusAddr: string;
  readonly advertiseStatusAddr: string;
}

/** Returns what /config of a store shows. */
export function storeConfigJson(config: TikvConfig, facts: StoreFacts): object {
  const values: TikvConfig = {
    ...config,
    "storage.data-dir": facts.dataDir,
    "storage.block-cache.capacity": blockCacheBytes(config),
    "pd.endpoints": facts.pdEndpoints,
    "engine.binding": facts.binding,
    "server.addr": facts.addr,
    "server.advertise-addr": facts.advertiseAddr,
    "server.status-addr": facts.statusAddr,
    "server.advertise-status-addr": facts.advertiseStatusAddr,
  };
  return configToJson(TIKV_FIELDS, values);
}

/**
 * Returns the part of PD's /config that PD itself does not know; it adds its addresses and
 * scheduling.
 */
export function pdConfigJson(config: PdConfig, binding: PdConfig["engine.binding"]): object {
  // Programs written for PD read `lease` as whole seconds.
  const lease = Math.ceil(config.lease);
  return configToJson(PD_FIELDS, {
    ...config,
    lease,
    "engine.binding": binding,
    "backup.continuous": withoutSecrets(config["backup.continuous"]),
  });
}
