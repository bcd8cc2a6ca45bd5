/** The key mode in which a store starts: that of its directory, unless the operator asks for another. */

import type { StartConfig, TikvConfig } from "../base/config/index.js";
import { keyModeIn, type Logger, TikvError } from "../base/index.js";
import type { Engine } from "../engine/index.js";
import { API_VERSION } from "../format/codec/index.js";
import { PdClient } from "../pd_client/index.js";
import { checkKeyModeSwitch, describeKeyMode, readStoreIdent } from "../store/raftstore/index.js";
import { apiVersionOf } from "../store/storage/index.js";
import type { PdNode } from "./pd_node.js";

const VERSION = "storage.api-version";
const TTL = "storage.enable-ttl";
type ModeKeys = Partial<Pick<TikvConfig, typeof TTL | typeof VERSION>>;

/**
 * Returns `config` with the directory's own values for the keys of the mode that are not in `given`.
 * Throws RUTILE:Store:ApiVersionSwitch when the given ones contradict the data; it does not wait for PD.
 */
export function inKeyModeOf(
  engine: Engine,
  config: TikvConfig,
  given: ReadonlySet<string>,
  logger: Logger,
): TikvConfig {
  const own = readStoreIdent(engine)?.apiVersion;
  if (own === undefined) return config;
  // API V2 always has TTLs, so whoever turns them off asks for V1.
  const refusesTtl = given.has(TTL) && !config[TTL];
  const ownVersion = own === API_VERSION.V2 && !refusesTtl ? 2 : 1;
  const version = given.has(VERSION) ? config[VERSION] : ownVersion;
  const ttl = version === 2 || (given.has(TTL) ? config[TTL] : own === API_VERSION.V1TTL);
  const wanted = apiVersionOf(version, ttl);
  checkKeyModeSwitch(engine, own, wanted);
  if (wanted !== own) {
    const modes = { from: describeKeyMode(own), to: describeKeyMode(wanted) };
    logger.warn("the key mode changes: the directory has no data that depends on it", modes);
  }
  return { ...config, [VERSION]: version, [TTL]: ttl };
}

/** Returns the keys that give a new store the mode of this name; none for a name that is unknown. */
export function keysOfMode(mode: string): ModeKeys {
  if (mode === "V2") return { [VERSION]: 2, [TTL]: true };
  return mode === "V1" || mode === "V1TTL" ? { [VERSION]: 1, [TTL]: mode === "V1TTL" } : {};
}

/** Returns a `given` key of `config` that asks for another mode than this one. */
export function contradictedModeKey(
  mode: string,
  config: TikvConfig,
  given: ReadonlySet<string>,
): keyof ModeKeys | undefined {
  const keys = keysOfMode(mode);
  return ([VERSION, TTL] as const).find((key) => given.has(key) && keys[key] !== config[key]);
}

/** Returns why the `given` keys of `config` keep a store out of a cluster with this mode. */
export function whyNotKeyMode(mode: string, config: TikvConfig, given: ReadonlySet<string>): string | undefined {
  const wrong = contradictedModeKey(mode, config, given);
  if (wrong === undefined) return undefined;
  const advice = "omit that setting, and this host adopts the cluster's mode";
  return `the cluster has the key mode ${mode}, but ${wrong} is ${config[wrong]}; ${advice}`;
}

/** Returns the mode that the stores have told PD; empty if there are none, or only TiKV's. */
async function modeOfStores({ advertisedAddress, clientTls: tls }: PdNode): Promise<string> {
  const pd = new PdClient({ endpoints: [advertisedAddress], tls });
  const stores = await pd.getAllStores().finally(() => pd.close());
  const modes = stores.ok ? stores.value.map(({ gitHash }) => keyModeIn(gitHash)) : [];
  return modes.find((mode) => mode !== undefined) ?? "";
}

/**
 * Returns the keys that give the new store of a host its cluster's mode. `ofHosts` is empty if the other
 * stores run apart from their PDs. Throws RUTILE:Host:Join.
 */
export async function joinedKeyMode(
  config: StartConfig,
  given: ReadonlySet<string>,
  ofHosts: string | undefined,
  pd: PdNode,
): Promise<ModeKeys> {
  const mode = ofHosts === "" && config.join.length > 0 ? await modeOfStores(pd) : (ofHosts ?? "");
  const refusal = mode === "" ? undefined : whyNotKeyMode(mode, config, given);
  if (refusal !== undefined) throw new TikvError("RUTILE:Host:Join", refusal);
  return keysOfMode(mode);
}
