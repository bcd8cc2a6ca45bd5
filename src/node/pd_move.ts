/** `rutile pd --move-to-etcd`. */
import { existsSync } from "node:fs";
import type { PdConfig } from "../base/config/index.js";
import { NULL_LOGGER, TikvError } from "../base/index.js";
import { REAL_CLOCK } from "../base/timers/index.js";
import { openEngine } from "../engine/index.js";
import { type EtcdOptions, moveToEtcd, withPdDirectory } from "../pd/index.js";
import { checkPdDir, refuseHost } from "./layout.js";
import { etcdOptions } from "./pd_options.js";

/** Moves the data of a stopped PD into etcd; returns the number of records that were copied. */
export async function movePdToEtcd(config: PdConfig): Promise<number> {
  const etcd = etcdOptions(config, NULL_LOGGER);
  const dataDir = config["data-dir"];
  if (etcd === undefined) throw new TikvError("RUTILE:Pd:Move", "--move-to-etcd needs --etcd-endpoints");
  if (!existsSync(dataDir)) throw new TikvError("RUTILE:Pd:Move", `there is no directory ${dataDir}: check --data-dir`);
  checkPdDir(dataDir);
  refuseHost(dataDir);
  return moveDirectory(config, dataDir, etcd);
}

/** As `movePdToEtcd`, for a directory that is known to be a PD's. */
export function moveDirectory(config: PdConfig, dataDir: string, etcd: EtcdOptions): Promise<number> {
  const directory = { dataDir, binding: config["engine.binding"] };
  const open: typeof openEngine = (options) => openEngine({ ...options, library: config["engine.library"] });
  return withPdDirectory(directory, open, (kv) => moveToEtcd(kv, etcd, REAL_CLOCK));
}
