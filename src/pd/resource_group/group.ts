/**
 * Resource groups: how many request units per second the statements of a group may use. PURE. A group is
 * the message that clients send and watch; these are the checks, and sums of what was used.
 * Source: pd pkg/mcs/resourcemanager/server/{keyspace_manager,resource_group}.go.
 */
import { err, ok, type Result } from "../../base/index.js";
import { fromBigInt, fromSignedBigInt, resource_manager as rm, toBigInt } from "../../format/pb/index.js";
import { UNLIMITED } from "./token_bucket.js";

type Group = rm.IResourceGroup;

/** The group of every statement that names no other; always there. */
export const DEFAULT_GROUP = "default";
/** The fill rate that stands for "no limit", as PD writes it. */
const RATE_MAX = 0x7fff_ffff;
const PRIORITY_DEFAULT = 8;
const PRIORITY_MAX = 16;
const NAME_MAX = 32;

function invalid(what: string): { readonly ok: false; readonly error: string } {
  const text = "invalid group settings, please check";
  return err(`[PD:resourcemanager:ErrInvalidGroup]${text} ${what}`);
}

export function noGroupText(name: string): string {
  const what = `the ${name} resource group does not exist`;
  return `[PD:resourcemanager:ErrGroupNotExists]${what}`;
}

/** Returns the default group as it is before anybody changes it: without a limit. */
export function defaultGroup(): Group {
  const settings = { fillRate: RATE_MAX, burstLimit: UNLIMITED };
  return {
    name: DEFAULT_GROUP,
    mode: rm.GroupMode.RUMode,
    rUSettings: { rU: { settings } },
    priority: PRIORITY_DEFAULT,
  };
}

/** Returns a new group as it is kept. */
export function newGroup(given: rm.ResourceGroup | null): Result<Group, string> {
  if (given === null || given.name === "" || given.name.length > NAME_MAX) return invalid("the group name");
  if (given.priority > PRIORITY_MAX) return invalid("the group priority");
  if (given.mode !== rm.GroupMode.RUMode) return invalid("the mode: only RUMode is served");
  return ok(given);
}

/** Returns a group with the settings of another message. */
export function changedGroup(old: Group, given: rm.ResourceGroup): Result<Group, string> {
  if (given.mode !== (old.mode ?? 0)) {
    const what = "maybe you should delete and create a new one";
    return err(`only support reconfigure in same mode, ${what}`);
  }
  if (given.priority > PRIORITY_MAX) return err("invalid resource group priority, the value should be in [0,16]");
  if (given.rUSettings === null) return err("invalid resource group settings, RU mode should set RU settings");
  // Without a bucket, the limits stay as they are.
  return ok(given.rUSettings.rU?.settings ? given : { ...given, rUSettings: old.rUSettings });
}

/** Returns the sum of two reports. */
export function addedConsumption(a: rm.Consumption, b: rm.Consumption): rm.Consumption {
  const bytes = (x: typeof a.readCrossAzTrafficBytes, y: typeof x) =>
    fromBigInt(BigInt.asUintN(64, toBigInt(x) + toBigInt(y)));
  return new rm.Consumption({
    rRU: a.rRU + b.rRU,
    wRU: a.wRU + b.wRU,
    readBytes: a.readBytes + b.readBytes,
    writeBytes: a.writeBytes + b.writeBytes,
    totalCpuTimeMs: a.totalCpuTimeMs + b.totalCpuTimeMs,
    sqlLayerCpuTimeMs: a.sqlLayerCpuTimeMs + b.sqlLayerCpuTimeMs,
    kvReadRpcCount: a.kvReadRpcCount + b.kvReadRpcCount,
    kvWriteRpcCount: a.kvWriteRpcCount + b.kvWriteRpcCount,
    readCrossAzTrafficBytes: bytes(a.readCrossAzTrafficBytes, b.readCrossAzTrafficBytes),
    writeCrossAzTrafficBytes: bytes(a.writeCrossAzTrafficBytes, b.writeCrossAzTrafficBytes),
    tikvRUV2: a.tikvRUV2 + b.tikvRUV2,
    tidbRUV2: a.tidbRUV2 + b.tidbRUV2,
    tiflashRUV2: a.tiflashRUV2 + b.tiflashRUV2,
  });
}

/** Returns tokens as a client gets them. */
export function grantToPb(grant: {
  readonly tokens: number;
  readonly trickleMs: number;
  readonly burstLimit: number;
}): rm.IGrantedRUTokenBucket {
  const settings = { burstLimit: fromSignedBigInt(BigInt(grant.burstLimit)) };
  return {
    type: rm.RequestUnitType.RU,
    grantedTokens: { settings, tokens: grant.tokens },
    trickleTimeMs: grant.trickleMs,
  };
}
