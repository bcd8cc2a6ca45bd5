/** etcdserverpb.Watch and the stream of etcdserverpb.Lease. PD stops reading from a client that does not read. */
import type { ServerDuplexStream } from "@grpc/grpc-js";
import { rethrowAssertion } from "../../../base/index.js";
import { type etcdserverpb, fromSignedBigInt, toBigInt } from "../../../format/pb/index.js";
import type { EtcdStore } from "../../storage/index.js";
import type { KvWriter } from "../kv_writer.js";
import type { EtcdChanges } from "./changes.js";
import type { Lessor } from "./lessor.js";
import { PacedStream } from "./paced_stream.js";
import { StreamWatches } from "./watches.js";

export interface EtcdStreamDeps {
  readonly store: EtcdStore;
  readonly kvWriter: KvWriter;
  readonly changes: EtcdChanges;
  readonly lessor: Lessor;
  /** With the newest revision on disk: streams do not wait for later ones. */
  readonly header: () => etcdserverpb.IResponseHeader;
}

/** How often quiet watches hear where the store is, if they asked for it. */
const NOTIFY_MS = 10 * 60 * 1000;
/** Answers to renewals that may wait in a stream; beyond them PD stops reading it. */
const RENEWALS_WAITING_MAX = 1024;

type WatchCall = ServerDuplexStream<etcdserverpb.WatchRequest, etcdserverpb.IWatchResponse>;
type KeepAliveCall = ServerDuplexStream<etcdserverpb.LeaseKeepAliveRequest, etcdserverpb.ILeaseKeepAliveResponse>;

function watch(call: WatchCall, { changes, header, store }: EtcdStreamDeps): void {
  const stream = new PacedStream<etcdserverpb.IWatchResponse>(call, () => {
    watches.pump();
    if (stream.isFree) call.resume();
  });
  const watches = new StreamWatches(store, changes, {
    get isFree() {
      return stream.isFree;
    },
    send: (response, bytes) => stream.send({ header: header(), ...response }, bytes),
  });
  const stopListening = changes.listen(() => watches.pump());
  const notifying = setInterval(() => watches.notify(), NOTIFY_MS);
  const end = (): void => {
    stopListening();
    clearInterval(notifying);
  };
  call.on("data", (request: etcdserverpb.WatchRequest) => {
    watches.request(request);
    if (!stream.isFree) call.pause();
  });
  // As in etcd, a client that has closed its sending half still gets its events.
  call.on("cancelled", end);
  call.on("error", end);
}

/** Answers leave in the order of the requests. After a half-close the stream ends behind the last one. */
function keepAlive(call: KeepAliveCall, { header, lessor, kvWriter }: EtcdStreamDeps): void {
  let answered = Promise.resolve();
  let waiting = 0;
  const inOrder = (step: () => void | Promise<void>): void => {
    answered = answered.then(step);
    // `kvWriter` reports a failed write as fatal.
    answered.catch(rethrowAssertion);
  };
  const onSent = (): void => {
    if (--waiting < RENEWALS_WAITING_MAX) call.resume();
  };
  call.on("data", ({ ID }: etcdserverpb.LeaseKeepAliveRequest) => {
    if (++waiting >= RENEWALS_WAITING_MAX) call.pause();
    const lease = lessor.renew(toBigInt(ID));
    // 0 seconds say that there is no such lease, which a crash must not undo.
    const TTL = fromSignedBigInt(lease?.ttlSeconds ?? 0n);
    const saved = lease === undefined ? kvWriter.settled() : undefined;
    inOrder(async () => {
      await saved;
      call.write({ header: header(), ID, TTL }, onSent);
    });
  });
  call.on("end", () => inOrder(() => void call.end()));
  call.on("error", () => {});
}

/** Returns the methods of etcdserverpb.Watch and the stream of etcdserverpb.Lease. */
export function etcdStreams(deps: EtcdStreamDeps) {
  return {
    watch: { Watch: (call: WatchCall): void => watch(call, deps) },
    lease: { LeaseKeepAlive: (call: KeepAliveCall): void => keepAlive(call, deps) },
  };
}
