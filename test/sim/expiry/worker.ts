/**
 * A client of keys that expire. It writes them in each way to lock and to commit, reads them in each way
 * that the protocol has, and tells the model what it has done and seen.
 */

import { type Prng, utf8, utf8Decode } from "../../../src/base/index.js";
import type { TextForm } from "../../../src/client/coding.js";
import type { ClientPorts } from "../../../src/client/connect.js";
import { ClientError } from "../../../src/client/errors.js";
import type { Client } from "../../../src/client/index.js";
import type { StoreRpc } from "../../../src/client/ports.js";
import { CommitUndeterminedError, KeyExistsError } from "../../../src/client/txn/errors.js";
import type { Transaction } from "../../../src/client/txn/transaction.js";
import { composeTs, TS_MAX } from "../../../src/format/codec/index.js";
import { fromBigInt, kvrpcpb, toBigInt } from "../../../src/format/pb/index.js";
import { clientOver } from "../../support/client/ports.js";
import type { SimCluster } from "../cluster/cluster.js";
import type { SimHost } from "../machine/host.js";
import type { SimOptions } from "../options.js";
import { clientConfig } from "../txn/client.js";
import { frailRpc } from "../txn/frail.js";
import { pause } from "../txn/frail_steps.js";
import { askReplica, clientPorts } from "../txn/ports.js";
import { withPrewritePort } from "../txn/prewrite_port.js";
import { at, type ExpiryModel, type ReadTime, SOME_VALUE } from "./model.js";

/** The keys lie in two groups, with boundaries of Regions between them. */
const PREFIXES = ["bank1~", "list2~"];
export const KEYS = PREFIXES.flatMap((prefix) => [..."0123"].map((name) => prefix + name));
/** Few write it, so that its values grow old enough for GC. */
const COLD = KEYS.at(-1) as string;
const WARM = KEYS.slice(0, -1);
const TTLS = [Infinity, 1, 1, 1, 2, 3];
const COLD_TTLS = [Infinity, 1, 30, 30];
/** Too long to lie beside its version in the write CF. */
const LONG_BYTES = 300;
const PAST_MAX_MS = 6000;

/** What a transaction means to write; `value` undefined: a delete. */
interface Intent {
  readonly key: string;
  readonly value: string | undefined;
  readonly ttlSeconds: number;
  readonly isInsert?: true;
}

/** What the prewrites of a transaction have said: the client alone chooses these. */
interface Sent {
  readTs: bigint;
  /** By key: those that may be committed, oldest first. */
  readonly expiries: Map<string, bigint[]>;
}

export interface ExpiryShared {
  readonly model: ExpiryModel;
  nextValue: number;
  acknowledged: number;
  open: number;
  staleReads: number;
}

export class ExpiryWorker {
  private readonly ports: ClientPorts;
  private readonly client: Client;
  private readonly options: SimOptions;
  private readonly sent = new Map<bigint, Sent>();

  constructor(
    private readonly cluster: SimCluster,
    private readonly host: SimHost,
    private readonly prng: Prng,
    private readonly shared: ExpiryShared,
  ) {
    this.options = cluster.deps.options;
    this.ports = clientPorts(cluster, host, prng, "txn");
    this.client = this.clientOver(this.ports.rpc);
  }

  /** Does one thing. Resolves with whether that has succeeded. */
  anything(): Promise<boolean> {
    const dice = this.prng.below(20);
    if (dice < 3) return this.attempt(() => this.put());
    if (dice < 5) return this.attempt(() => this.insert());
    if (dice < 7) return this.attempt(() => this.expire());
    if (dice < 12) return this.attempt(() => this.snapshotRead(this.prng.ratio(1, 3)));
    if (dice < 16) return this.attempt(() => this.newestRead());
    return this.attempt(() => this.replicaRead());
  }

  readAll(): Promise<boolean> {
    return this.attempt(() => this.snapshotRead(false));
  }

  private async attempt(work: () => Promise<void>): Promise<boolean> {
    try {
      await work();
      this.shared.acknowledged++;
      return true;
    } catch (error) {
      if (error instanceof ClientError) return false;
      throw error;
    }
  }

  private clientOver(rpc: StoreRpc): Client {
    const send: StoreRpc["send"] = (address, command, request, ...rest) => {
      if (command === "Prewrite") this.notePrewrite(request as kvrpcpb.IPrewriteRequest);
      if (command === "Commit") this.noteCommit(request as kvrpcpb.ICommitRequest);
      return rpc.send(address, command, request, ...rest);
    };
    const ports = withPrewritePort(this.cluster, this.ports, { send, close: () => rpc.close() });
    return clientOver(ports, clientConfig(this.options));
  }

  private notePrewrite({ forUpdateTs, mutations, startVersion }: kvrpcpb.IPrewriteRequest): void {
    const sent = this.sent.get(toBigInt(startVersion ?? 0));
    if (sent === undefined) return;
    if (toBigInt(forUpdateTs ?? 0) > sent.readTs) sent.readTs = toBigInt(forUpdateTs ?? 0);
    for (const { expiresTs, key } of mutations ?? []) {
      const name = utf8Decode(this.ports.mode.fromWire(key as Uint8Array));
      sent.expiries.set(name, [...(sent.expiries.get(name) ?? []), toBigInt(expiresTs ?? 0)]);
    }
  }

  /** When two phases decide, each lock must have the expiry of its last prewrite. */
  private noteCommit({ commitRole, startVersion }: kvrpcpb.ICommitRequest): void {
    if (commitRole !== kvrpcpb.CommitRole.Primary) return;
    const sent = this.sent.get(toBigInt(startVersion ?? 0));
    for (const expiries of sent?.expiries.values() ?? []) expiries.splice(0, expiries.length - 1);
  }

  private someKey(): string {
    return this.prng.ratio(1, 40) ? COLD : this.prng.pick(WARM);
  }

  private fresh(key: string): Intent & { readonly value: string } {
    const { prng, shared } = this;
    const value = `v${shared.nextValue++}`.padEnd(prng.ratio(1, 3) ? LONG_BYTES : 0, ".");
    return { key, value, ttlSeconds: prng.pick(key === COLD ? COLD_TTLS : TTLS) };
  }

  /** Runs a transaction; `work` returns what it has written. One in eight dies during its commit. */
  private async write(work: (txn: Transaction<TextForm>) => Promise<Intent[]>): Promise<void> {
    const { host, ports, prng, shared } = this;
    const dies = prng.ratio(1, 8);
    const frailty = { kind: "dies", requests: prng.range(1, 3) } as const;
    const client = dies ? this.clientOver(frailRpc(ports.rpc, frailty, host, prng)) : this.client;
    const [pessimistic, asyncCommit, onePc] = [prng.ratio(1, 2), prng.ratio(1, 2), prng.ratio(1, 2)];
    const txn = (await client.begin({ isolation: "snapshot", pessimistic, asyncCommit, onePc })).text;
    const sent: Sent = { readTs: txn.startTs, expiries: new Map() };
    this.sent.set(txn.startTs, sent);
    let intents: Intent[] = [];
    const note = (commitTs: bigint | undefined): void => {
      const { expiries, readTs } = sent;
      for (const { isInsert, key, ttlSeconds, value } of intents) {
        const write = { key, value, expiries: expiries.get(key) ?? [0n], readTs, commitTs };
        shared.model.write(write, ttlSeconds, txn.startTs);
        if (isInsert && commitTs !== undefined) this.saw("an insert", key, undefined, at(readTs));
      }
    };
    try {
      // A slow transaction outlives values that its snapshot holds.
      if (prng.ratio(1, 8)) await pause(host, prng.below(1_500_000));
      intents = await work(txn);
      note(await txn.commit(dies ? { timeoutMs: 1000 } : {}));
    } catch (error) {
      if (error instanceof CommitUndeterminedError) {
        shared.open++;
        note(undefined);
      }
      await txn.rollback();
      if (!(error instanceof KeyExistsError)) throw error;
      const time = { ...at(txn.startTs), toTs: await this.client.timestamp() };
      this.saw("a refused insert", utf8Decode(error.key), SOME_VALUE, time);
    } finally {
      this.sent.delete(txn.startTs);
    }
  }

  private put(): Promise<void> {
    const keys = new Set([this.someKey(), ...(this.prng.ratio(1, 2) ? [this.someKey()] : [])]);
    return this.write(async (txn) => {
      const intents: Intent[] = [];
      for (const key of keys) {
        const intent = this.fresh(key);
        const deletes = this.prng.ratio(1, 10);
        if (deletes) await txn.delete(key);
        else await txn.put(key, intent.value, { ttlSeconds: intent.ttlSeconds });
        intents.push(deletes ? { key, value: undefined, ttlSeconds: Infinity } : intent);
      }
      return intents;
    });
  }

  private insert(): Promise<void> {
    const intent = this.fresh(this.someKey());
    return this.write(async (txn) => {
      await txn.insert(intent.key, intent.value, { ttlSeconds: intent.ttlSeconds });
      return [{ isInsert: true, ...intent }];
    });
  }

  private expire(): Promise<void> {
    const { key, ttlSeconds } = this.fresh(this.someKey());
    return this.write(async (txn) => {
      const time = { ...at(txn.startTs) };
      // A lock reads the present.
      if (txn.isPessimistic) time.fromTs = await this.client.timestamp();
      const value = await txn.getForUpdate(key);
      if (txn.isPessimistic) time.toTs = await this.client.timestamp();
      this.saw("getForUpdate", key, value, time);
      const exists = await txn.expire(key, ttlSeconds);
      // `expire` reads the present again, so the value may have expired between the two calls.
      if (txn.isPessimistic && value !== undefined && !exists) time.toTs = await this.client.timestamp();
      this.saw("expire", key, exists ? SOME_VALUE : undefined, time);
      return exists ? [{ key, value, ttlSeconds }] : [];
    });
  }

  private async someTs(isPast: boolean): Promise<bigint> {
    const now = await this.client.timestamp();
    const age = isPast ? composeTs(BigInt(this.prng.range(1, PAST_MAX_MS)), 0n) : 0n;
    return now > age ? now - age : now;
  }

  private async snapshotRead(isPast: boolean): Promise<void> {
    const ts = await this.someTs(isPast);
    const [how, found] = await this.read(ts);
    for (const key of KEYS) this.saw(how, key, found.get(key), at(ts));
    const key = this.prng.pick(KEYS);
    const snapshot = await this.client.snapshot(ts);
    const ttlSeconds = await snapshot.ttl(key).finally(() => snapshot.close());
    const seen = ttlSeconds === undefined ? { value: undefined } : { value: SOME_VALUE, ttlSeconds };
    this.shared.model.reads.push({ how: "ttl", key, ...seen, ...at(ts) });
  }

  /**
   * Reads at the largest timestamp. Such a read may pass a commit that is not acknowledged yet, but it
   * must know the time.
   */
  private async newestRead(): Promise<void> {
    const fromTs = await this.client.timestamp();
    const floors = KEYS.map((key) => this.shared.model.newestTs(key));
    const [how, found] = await this.read(TS_MAX);
    const toTs = await this.client.timestamp();
    for (const [i, key] of KEYS.entries()) {
      const time = { versionTs: floors[i] as bigint, fromTs, toTs };
      this.saw(`${how} at the largest timestamp`, key, found.get(key), time);
    }
  }

  /** Reads all keys by one of the calls that can. */
  private async read(ts: bigint): Promise<[how: string, found: Map<string, string | undefined>]> {
    const { prng } = this;
    const how = prng.pick(["get", "batchGet", "scan", "reverseScan"] as const);
    const snapshot = (await this.client.snapshot(ts)).text;
    try {
      if (how === "get" || how === "batchGet") {
        const reading = how === "get" ? Promise.all(KEYS.map((key) => snapshot.get(key))) : snapshot.batchGet(KEYS);
        return [how, new Map((await reading).map((value, i) => [KEYS[i] as string, value]))];
      }
      const found = new Map<string, string>();
      for (const prefix of PREFIXES) {
        const pairs = snapshot[how]({ prefix, pageSize: prng.pick([2, 256]) });
        for await (const { key, value } of pairs) found.set(key, value);
      }
      return [how, found];
    } finally {
      snapshot.close();
    }
  }

  /** Reads a key from any replica: a stale read, or a follower's read of the present. */
  private async replicaRead(): Promise<void> {
    const { options, ports, prng } = this;
    const key = prng.pick(KEYS);
    const isStale = prng.ratio(1, 2);
    const ts = await this.someTs(isStale);
    const answer = await askReplica<kvrpcpb.GetResponse>(ports, prng, options, {
      command: "Get",
      key: utf8(key),
      context: isStale ? { staleRead: true } : { replicaRead: true },
      fields: { version: fromBigInt(ts) },
    });
    if (answer === undefined) return;
    if (isStale) this.shared.staleReads++;
    const value = answer.notFound ? undefined : utf8Decode(answer.value);
    this.saw(isStale ? "a stale read" : "a follower's read", key, value, at(ts));
  }

  private saw(how: string, key: string, value: string | undefined, time: ReadTime): void {
    this.shared.model.reads.push({ how, key, value, ...time });
  }
}
