/**
 * Keeps resource groups where clients watch them: under PD's keys of the etcd API. What groups have used
 * is kept beside them and saved once a minute.
 */
import { type Clock, EMPTY_BYTES, err, ok, prefixNext, type Result, rethrowAssertion, utf8 } from "../../base/index.js";
import { resource_manager as rm, toBigInt, type Wire64 } from "../../format/pb/index.js";
import { NULL_KEYSPACE_ID } from "../gc/index.js";
import {
  addedConsumption,
  changedGroup,
  DEFAULT_GROUP,
  defaultGroup,
  grantToPb,
  newGroup,
  noGroupText,
  TokenBucket,
} from "../resource_group/index.js";
import { decodeValue, type EtcdStore, type Kv, keyPath } from "../storage/index.js";
import type { KvWriter } from "./kv_writer.js";

const CONTROLLER_KEY = utf8("resource_group/controller");
/** How clients compute request units and wait for tokens: PD's defaults. */
const CONTROLLER = {
  "degraded-mode-wait-duration": "0s",
  "ltb-max-wait-duration": "30s",
  "ltb-token-rpc-max-delay": "1s",
  "request-unit": {
    "read-base-cost": 1 / 8,
    "read-per-batch-base-cost": 1 / 2,
    "read-cost-per-byte": 1 / (64 * 1024),
    "write-base-cost": 1,
    "write-per-batch-base-cost": 1,
    "write-cost-per-byte": 1 / 1024,
    "read-cpu-ms-cost": 1 / 3,
  },
  "enable-controller-trace-log": "false",
};

const SAVE_MS = 60_000;
const NO_CONSUMPTION = new rm.Consumption();

export interface ResourceDeps {
  readonly kv: Kv;
  readonly etcd: EtcdStore;
  readonly kvWriter: KvWriter;
  readonly clock: Clock;
}

/** Returns the path below which the groups of a keyspace are. */
function settingsPath(keyspaceId: number): string {
  if (keyspaceId === NULL_KEYSPACE_ID) return "resource_group/settings/";
  return `resource_group/keyspace/settings/${keyspaceId}/`;
}

/** Returns a keyspace's id in a request; none means the null keyspace. */
export function keyspaceIdOf(given: rm.KeyspaceIDValue | null): number {
  return given === null ? NULL_KEYSPACE_ID : (given.value ?? 0);
}

export class ResourceManager {
  private readonly buckets = new Map<string, TokenBucket>();
  /** What each group has used, by the path of its settings. */
  private readonly used = new Map<string, rm.Consumption>();
  private readonly unsaved = new Set<string>();
  private nextSaveMs = 0;
  private hasController = false;

  /** Loads what the directory holds. Err KV:Engine:Codec thrown for damaged records. */
  constructor(
    private readonly clusterId: bigint,
    private readonly deps: ResourceDeps,
  ) {
    const prefix = keyPath.resourceUsePrefix(clusterId);
    deps.kv.loadPrefix(prefix, (key, bytes) => {
      const used = decodeValue(key, bytes, (value) => rm.Consumption.decode(value));
      this.used.set(key.slice(prefix.length), used);
    });
  }

  /** Saves what is due; call it every few milliseconds once there is a cluster. */
  tick(): void {
    if (!this.hasController) this.saveController();
    const nowMs = this.deps.clock.monotonicMs();
    if (nowMs < this.nextSaveMs || this.unsaved.size === 0) return;
    this.nextSaveMs = nowMs + SAVE_MS;
    const prefix = keyPath.resourceUsePrefix(this.clusterId);
    const changes = [...this.unsaved].map((path) => {
      const used = this.used.get(path);
      const value = used === undefined ? undefined : rm.Consumption.encode(used).finish();
      return { key: `${prefix}${path}`, value };
    });
    this.unsaved.clear();
    // `kvWriter` reports a failed write as fatal; nothing waits for this one.
    this.deps.kvWriter.save(changes).catch(rethrowAssertion);
  }

  /** Returns the groups of a keyspace, in order of their names. */
  async list(keyspaceId: number, withStats: boolean): Promise<readonly rm.IResourceGroup[]> {
    const start = utf8(settingsPath(keyspaceId));
    const saved = this.deps.etcd.range(start, prefixNext(start)).map(({ value }) => rm.ResourceGroup.decode(value));
    const hasDefault = saved.some(({ name }) => name === DEFAULT_GROUP);
    const groups = hasDefault ? saved : [defaultGroup(), ...saved];
    await this.deps.kvWriter.settled();
    return groups
      .sort((a, b) => ((a.name ?? "") < (b.name ?? "") ? -1 : 1))
      .map((group) => this.shown(keyspaceId, group, withStats));
  }

  async get(keyspaceId: number, name: string, withStats: boolean): Promise<Result<rm.IResourceGroup, string>> {
    const group = this.find(keyspaceId, name);
    await this.deps.kvWriter.settled();
    return group === undefined ? err(noGroupText(name)) : ok(this.shown(keyspaceId, group, withStats));
  }

  async add(given: rm.ResourceGroup | null): Promise<Result<undefined, string>> {
    const group = newGroup(given);
    return group.ok ? this.put(group.value, given?.keyspaceId ?? null) : group;
  }

  async modify(given: rm.ResourceGroup | null): Promise<Result<undefined, string>> {
    const name = given?.name ?? "";
    const old = this.find(keyspaceIdOf(given?.keyspaceId ?? null), name);
    if (given === null || old === undefined) return err(noGroupText(name));
    const group = changedGroup(old, given);
    return group.ok ? this.put(group.value, given.keyspaceId) : group;
  }

  async delete(keyspaceId: number, name: string): Promise<Result<undefined, string>> {
    if (name === DEFAULT_GROUP) return err("[PD:resourcemanager:ErrDeleteReservedGroup]cannot delete reserved group");
    if (this.find(keyspaceId, name) === undefined) return err(noGroupText(name));
    const { etcd, kvWriter } = this.deps;
    const path = settingsPath(keyspaceId) + name;
    etcd.deleteRange(utf8(path), EMPTY_BYTES);
    this.buckets.delete(path);
    this.used.delete(path);
    this.unsaved.add(path);
    await kvWriter.save(etcd.commit());
    return ok(undefined);
  }

  /** Grants tokens to a client and notes what it has used. Groups that are gone get no answer. */
  acquire(request: rm.TokenBucketsRequest): rm.ITokenBucketsResponse {
    const periodMs = Number(toBigInt(request.targetRequestPeriodMs));
    const responses = request.requests.flatMap((bucket) => {
      const keyspaceId = keyspaceIdOf(bucket.keyspaceId);
      const path = settingsPath(keyspaceId) + bucket.resourceGroupName;
      const group = this.find(keyspaceId, bucket.resourceGroupName);
      if (group === undefined) return [];
      this.note(path, bucket.consumptionSinceLastRequest);
      if (bucket.isBackground) return [];
      const granted = (bucket.ruItems?.requestRU ?? []).map(({ value }) => {
        const client = toBigInt(request.clientUniqueId);
        return this.grant(path, group, client, value, periodMs);
      });
      const keyspace = { value: keyspaceId };
      return [
        {
          resourceGroupName: bucket.resourceGroupName,
          grantedRUTokens: granted,
          keyspaceId: keyspace,
        },
      ];
    });
    return { responses };
  }

  private grant(
    path: string,
    group: rm.IResourceGroup,
    client: bigint,
    wanted: number,
    periodMs: number,
  ): rm.IGrantedRUTokenBucket {
    const settings = group.rUSettings?.rU?.settings;
    const number = (value: Wire64 | undefined | null): number => Number(BigInt.asIntN(64, toBigInt(value ?? 0)));
    const limit = {
      fillRate: number(settings?.fillRate),
      burstLimit: number(settings?.burstLimit),
    };
    const bucket = this.buckets.get(path) ?? new TokenBucket();
    this.buckets.set(path, bucket);
    const nowMs = this.deps.clock.monotonicMs();
    return grantToPb(bucket.request(client, wanted, periodMs, limit, nowMs));
  }

  private note(path: string, used: rm.Consumption | null): void {
    if (used === null) return;
    this.used.set(path, addedConsumption(this.used.get(path) ?? NO_CONSUMPTION, used));
    this.unsaved.add(path);
  }

  private find(keyspaceId: number, name: string): rm.IResourceGroup | undefined {
    const key = utf8(settingsPath(keyspaceId) + name);
    const [saved] = this.deps.etcd.range(key, EMPTY_BYTES);
    if (saved !== undefined) return rm.ResourceGroup.decode(saved.value);
    return name === DEFAULT_GROUP ? defaultGroup() : undefined;
  }

  private shown(keyspaceId: number, group: rm.IResourceGroup, withStats: boolean): rm.IResourceGroup {
    const used = this.used.get(settingsPath(keyspaceId) + group.name) ?? NO_CONSUMPTION;
    return { ...group, keyspaceId: { value: keyspaceId }, RUStats: withStats ? used : null };
  }

  private async put(group: rm.IResourceGroup, keyspace: rm.KeyspaceIDValue | null): Promise<Result<undefined, string>> {
    const { etcd, kvWriter } = this.deps;
    const keyspaceId = keyspaceIdOf(keyspace);
    const value = rm.ResourceGroup.encode({ ...group, RUStats: null }).finish();
    const key = utf8(settingsPath(keyspaceId) + group.name);
    if (!etcd.hasRoom(1, key.length + value.length)) return err("no room for more keys");
    etcd.put(key, value);
    await kvWriter.save(etcd.commit());
    return ok(undefined);
  }

  private saveController(): void {
    const { etcd, kvWriter } = this.deps;
    this.hasController = true;
    if (etcd.range(CONTROLLER_KEY, EMPTY_BYTES).length > 0) return;
    etcd.put(CONTROLLER_KEY, utf8(JSON.stringify(CONTROLLER)));
    kvWriter.save(etcd.commit()).catch(rethrowAssertion);
  }
}
