/**
 * The etcd that several PDs share: one machine that never loses a write. It knows the transactions that
 * PD sends. A request may time out and take effect later, as with a real etcd.
 */
import { status } from "@grpc/grpc-js";
import { assert, compareBytes, err, ok, utf8, utf8Decode } from "../../../src/base/index.js";
import { startTimer } from "../../../src/base/timers/index.js";
import { etcdserverpb, type mvccpb, toNumberSaturating } from "../../../src/format/pb/index.js";
import { DATA_FOLDER } from "../../../src/pd/server/election/etcd_kv.js";
import { EtcdLink, type EtcdOp } from "../../../src/pd/server/election/etcd_link.js";
import type { EtcdWatch, EtcdWire } from "../../../src/pd/server/election/etcd_members.js";
import type { SimHost } from "../machine/host.js";
import type { SimNetwork } from "../machine/network.js";
import { callOver } from "../machine/rpc.js";
import type { PdData, PdRecords } from "./data.js";

const PREFIX = "/rutile";
/** The network sends nothing again after a cut. A real connection would, or would break. */
const SILENCE_MAX_MS = 1_000;
const SILENCE = err({ status: status.DEADLINE_EXCEEDED, message: "no answer" });
const { WatchResponse } = etcdserverpb;
const { CompareResult, CompareTarget } = etcdserverpb.Compare;

interface Entry {
  readonly value: Uint8Array;
  readonly modRevision: number;
}

export class SimEtcd implements PdData {
  /** PD's keys are ASCII, so texts have the order of their bytes. */
  private entries = new Map<string, Entry>();
  private revision = 1;
  private readonly watches = new Set<EtcdWatch>();

  constructor(readonly host: SimHost) {}

  copy(): () => void {
    const [entries, revision] = [new Map(this.entries), this.revision];
    return () => {
      this.entries = new Map(entries);
      this.revision = revision;
    };
  }

  replace(records: PdRecords): void {
    const modRevision = ++this.revision;
    this.entries = new Map([...records].map(([key, value]) => [PREFIX + DATA_FOLDER + key, { value, modRevision }]));
  }

  txn(request: etcdserverpb.TxnRequest): etcdserverpb.ITxnResponse {
    const succeeded = request.compare.every((compare) => this.holds(compare));
    const ops = succeeded ? request.success : request.failure;
    if (ops.some((op) => !op.requestRange)) this.revision++;
    return { succeeded, responses: ops.map((op) => this.apply(op)) };
  }

  /** `watch.onResponse` is called inside the transaction that makes a change. */
  watch(watch: EtcdWatch): void {
    this.watches.add(watch);
    watch.onResponse(WatchResponse.create({ created: true }));
  }

  private report(key: string, value: Uint8Array | undefined): void {
    const events = [{ kv: { key: utf8(key), value: value ?? null, modRevision: this.revision } }];
    for (const watch of this.watches) {
      if (watch.signal.aborted) this.watches.delete(watch);
      else if (watch.ranges.some((range) => key >= utf8Decode(range.key) && key < utf8Decode(range.rangeEnd)))
        watch.onResponse(WatchResponse.decode(WatchResponse.encode({ events }).finish()));
    }
  }

  private holds(compare: etcdserverpb.Compare): boolean {
    const entry = this.entries.get(utf8Decode(compare.key));
    if (compare.target === CompareTarget.MOD) {
      assert(compare.result === CompareResult.EQUAL, "PD compares revisions for equality");
      return (entry?.modRevision ?? 0) === toNumberSaturating(compare.modRevision ?? 0);
    }
    assert(compare.target === CompareTarget.VALUE, "PD compares revisions and values");
    if (entry === undefined) return false;
    const order = compareBytes(entry.value, compare.value as Uint8Array);
    const { EQUAL, GREATER, LESS } = CompareResult;
    return compare.result === (order === 0 ? EQUAL : order < 0 ? LESS : GREATER);
  }

  private apply({ requestDeleteRange, requestPut, requestRange }: EtcdOp): etcdserverpb.IResponseOp {
    if (requestPut) {
      const entry = { value: requestPut.value as Uint8Array, modRevision: this.revision };
      this.entries.set(utf8Decode(requestPut.key as Uint8Array), entry);
      this.report(utf8Decode(requestPut.key as Uint8Array), entry.value);
      return { responsePut: {} };
    }
    const range = requestDeleteRange ?? requestRange;
    assert(range !== undefined && range !== null, "PD nests no transactions");
    const [start, end] = [range.key, range.rangeEnd].map((key) => utf8Decode(key as Uint8Array));
    const keys = [...this.entries.keys()]
      .filter((key) => (end === "" ? key === start : key >= `${start}` && key < `${end}`))
      .sort();
    if (requestDeleteRange) {
      for (const key of keys) {
        this.entries.delete(key);
        this.report(key, undefined);
      }
      return { responseDeleteRange: {} };
    }
    const limit = toNumberSaturating(requestRange?.limit ?? 0) || keys.length;
    const kvs = keys.slice(0, limit).map((key): mvccpb.IKeyValue => ({ key: utf8(key), ...this.entries.get(key) }));
    return { responseRange: { kvs, more: keys.length > limit } };
  }
}

/** Returns the link of one process of PD. */
export function simEtcdLink(network: SimNetwork, from: SimHost, etcd: SimEtcd, leaseMs: number): EtcdLink {
  const { TxnRequest, TxnResponse } = etcdserverpb;
  const options = { endpoints: [etcd.host.name], prefix: PREFIX, leaseMs, tls: undefined };
  const send: EtcdWire["send"] = (_member, request, timeoutMs) => {
    const bytes = TxnRequest.encode(request).finish();
    return new Promise((resolve) => {
      callOver<Uint8Array>(network, {
        // The bytes hold a random id, so they stay out of the trace.
        ...{ from, to: etcd.host, kind: "etcd", text: "", isReliable: true },
        timeoutUs: Math.ceil(Math.min(timeoutMs, SILENCE_MAX_MS) * 1000),
        work: (answer) => answer(TxnResponse.encode(etcd.txn(TxnRequest.decode(bytes))).finish()),
        done: (response) => resolve(response === undefined ? SILENCE : ok(TxnResponse.decode(response))),
      });
    });
  };
  // Reports are lost, repeated and reordered like any message, which is worse than what a real watch does.
  const watch: EtcdWire["watch"] = (_member, given) => {
    const { incarnation } = from;
    const pass = (sender: SimHost, to: SimHost, deliver: () => void): void => {
      const envelope = { from: sender.name, to: to.name, kind: "etcd-watch", bytes: "", atUs: sender.localUs };
      if (from.incarnation === incarnation) network.send(envelope, () => to.turn(deliver));
    };
    const onResponse: EtcdWatch["onResponse"] = (response) =>
      pass(etcd.host, from, () => {
        if (from.incarnation === incarnation && !given.signal.aborted) given.onResponse(response);
      });
    pass(from, etcd.host, () => etcd.watch({ ...given, onResponse }));
  };
  return new EtcdLink(options, {
    send,
    watch,
    monotonicMs: () => from.monotonicMs(),
    startDeadline: startTimer,
  });
}
