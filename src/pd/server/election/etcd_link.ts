/** Transactions on the etcd that several PDs share, below the prefix of their cluster. */
import type { Client } from "@grpc/grpc-js";
import { EMPTY_BYTES, nextKey, TikvError, utf8, utf8Decode } from "../../../base/index.js";
import { etcdserverpb, methodInfo, type mvccpb } from "../../../pb/index.js";
import { callUnary, openChannel } from "../../../pd_client/index.js";
import type { ClientTls } from "../../../tls/index.js";

export interface EtcdOptions {
  /** host:port of its members. */
  readonly endpoints: readonly string[];
  /** All keys of this cluster begin with it. */
  readonly prefix: string;
  /** `lease`: after this long without a sign of the leader another PD takes over, ms. */
  readonly leaseMs: number;
  readonly tls: ClientTls | undefined;
}

export type EtcdOp = etcdserverpb.IRequestOp;

const TXN = methodInfo("etcdserverpb.KV", "Txn");
const { CompareResult, CompareTarget } = etcdserverpb.Compare;
/** Keys of one answer while a folder is read. */
const PAGE_KEYS = 2000;
const PAGE_TIMEOUT_MS = 10_000;

export class EtcdLink {
  private readonly channels: readonly Client[];
  /** The member that is asked; a failure moves on to the next. */
  private current = 0;

  constructor(readonly options: EtcdOptions) {
    this.channels = options.endpoints.map((address) => openChannel(address, options.tls));
  }

  /** Rejects with RUTILE:Pd:Etcd; the transaction may have happened then, or may happen later. */
  async txn(
    request: etcdserverpb.ITxnRequest,
    timeoutMs: number,
  ): Promise<etcdserverpb.TxnResponse> {
    const at = this.current;
    const reply = await callUnary(this.channels[at] as Client, TXN, request, timeoutMs);
    if (reply.ok) return reply.value;
    if (this.current === at) this.current = (at + 1) % this.channels.length;
    const text = `etcd at ${this.options.endpoints[at]}: ${reply.error.message}`;
    throw new TikvError("RUTILE:Pd:Etcd", text);
  }

  /** Returns the values in a folder by path, in order. Nobody may change them meanwhile. */
  async readFolder(folder: string): Promise<Map<string, Uint8Array>> {
    const found = new Map<string, Uint8Array>();
    const range = { ...this.folder(folder), limit: PAGE_KEYS };
    for (;;) {
      const { responses } = await this.txn({ success: [{ requestRange: range }] }, PAGE_TIMEOUT_MS);
      const page = responses[0]?.responseRange;
      for (const pair of page?.kvs ?? []) found.set(this.pathOf(pair), pair.value);
      if (page?.more !== true) return found;
      range.key = nextKey(page.kvs.at(-1)?.key ?? EMPTY_BYTES);
    }
  }

  get(path: string): EtcdOp {
    return { requestRange: { key: this.key(path) } };
  }

  list(folder: string): EtcdOp {
    return { requestRange: this.folder(folder) };
  }

  /** Returns a put, or without a value a delete. */
  set(path: string, value: Uint8Array | undefined): EtcdOp {
    const key = this.key(path);
    return value === undefined ? { requestDeleteRange: { key } } : { requestPut: { key, value } };
  }

  clear(folder: string): EtcdOp {
    return { requestDeleteRange: this.folder(folder) };
  }

  holds(path: string, value: Uint8Array): etcdserverpb.ICompare {
    return { key: this.key(path), target: CompareTarget.VALUE, result: CompareResult.EQUAL, value };
  }

  /** Whether a key is as it was read; `seen` is undefined if it was absent. */
  isUnchanged(path: string, seen: mvccpb.KeyValue | undefined): etcdserverpb.ICompare {
    const modRevision = seen?.modRevision ?? 0;
    return {
      key: this.key(path),
      target: CompareTarget.MOD,
      result: CompareResult.EQUAL,
      modRevision,
    };
  }

  pathOf({ key }: mvccpb.KeyValue): string {
    return utf8Decode(key).slice(this.options.prefix.length);
  }

  close(): void {
    for (const channel of this.channels) channel.close();
  }

  private key(path: string): Uint8Array {
    return utf8(this.options.prefix + path);
  }

  /** "0" is the character after "/". */
  private folder(path: string): { key: Uint8Array; rangeEnd: Uint8Array } {
    return { key: this.key(`${path}/`), rangeEnd: this.key(`${path}0`) };
  }
}
