/**
 * A stream of the change feed over the simulated network, to production's protocols and storage. Like a
 * gRPC stream it delivers in order or breaks: after a lost message nothing more arrives, and each end
 * gives up when the other has been silent for a while.
 */
import { toHex } from "../../../src/base/index.js";
import { cdcpb, rutilepb } from "../../../src/format/pb/index.js";
import { ChangeDataProtocol } from "../../../src/store/server/feed/change_data.js";
import type { FeedProtocol } from "../../../src/store/server/feed/protocol.js";
import { WatchProtocol } from "../../../src/store/server/feed/watch.js";
import type { Storage } from "../../../src/store/storage/index.js";
import type { SimCluster } from "../cluster/cluster.js";
import { CheckFailed } from "../cluster/view.js";
import type { SimHost } from "../machine/host.js";
import type { SimNetwork } from "../machine/network.js";

/** "EventFeedV2" has the feature stream-multiplexing. */
export type FeedMethod = "EventFeed" | "EventFeedV2" | "Watch";

export interface FeedListener {
  onMessage(bytes: Uint8Array): void;
  /** Called once, unless the client has closed the stream. */
  onBroken(): void;
  /** Returns how long the client takes until it can read more. */
  readUs?(): number;
}

export interface FeedConnection {
  send(bytes: Uint8Array): void;
  close(): void;
}

const PING_US = 700_000;
const CLIENT_SILENCE_PINGS = 3;
const STORE_SILENCE_PINGS = 6;

/** One direction. A paused host serves what has arrived in any order, so messages are numbered. */
class Pipe {
  /** Pings of the receiver since the last message. */
  silentPings = 0;
  private sent = 0;
  private taken = 0;
  private readonly arrived = new Map<number, () => void>();

  constructor(
    private readonly network: SimNetwork,
    private readonly from: SimHost,
    private readonly to: SimHost,
    private readonly isOpen: () => boolean,
  ) {}

  /** Runs `action` in a turn of the receiver. */
  send(kind: string, bytes: Uint8Array | undefined, action: () => void): void {
    const { arrived, from, network, to } = this;
    const number = this.sent++;
    const envelope = { from: from.name, to: to.name, kind, atUs: from.localUs, isReliable: true };
    network.send({ bytes: bytes === undefined ? "" : toHex(bytes), ...envelope }, () =>
      to.turn(() => {
        arrived.set(number, action);
        for (let next = arrived.get(this.taken); next && this.isOpen();) {
          arrived.delete(this.taken++);
          this.silentPings = 0;
          next();
          next = arrived.get(this.taken);
        }
      }),
    );
  }
}

interface Codecs<Request, Response> {
  readonly protocol: FeedProtocol<Request, Response>;
  readonly request: { decode(bytes: Uint8Array): Request };
  readonly response: { encode(message: Response): { finish(): Uint8Array } };
}

type Reply = (messages: readonly Uint8Array[], done: () => void) => void;

/** Returns the store's end of a stream. */
function serve<Request, Response>(
  storage: Storage,
  { protocol, request, response }: Codecs<Request, Response>,
  reply: Reply,
): FeedConnection {
  const stream = storage.feed.open({
    send: (events, done) => {
      const messages = protocol.messagesOf(events);
      reply(
        messages.map((message) => response.encode(message).finish()),
        done,
      );
    },
    abort: (why) => {
      throw new CheckFailed("change feed", `the store ends a stream: ${why}`);
    },
  });
  return {
    send: (bytes) => {
      const invalid = protocol.take(request.decode(bytes), stream);
      if (invalid !== undefined) throw new CheckFailed("change feed", invalid.details);
    },
    close: () => stream.close(),
  };
}

function serveMethod(storage: Storage, method: FeedMethod, reply: Reply): FeedConnection {
  if (method === "Watch") {
    const { WatchRequest: request, WatchResponse: response } = rutilepb;
    return serve(storage, { protocol: new WatchProtocol(storage.clusterId), request, response }, reply);
  }
  const protocol = new ChangeDataProtocol(storage.clusterId, method === "EventFeedV2");
  const { ChangeDataEvent: response, ChangeDataRequest: request } = cdcpb;
  return serve(storage, { protocol, request, response }, reply);
}

/** Opens a stream from a client's machine. One to a store that is down breaks after a while. */
export function openFeed(
  cluster: SimCluster,
  host: SimHost,
  storeId: number,
  method: FeedMethod,
  listener: FeedListener,
): FeedConnection {
  const store = cluster.byId(storeId);
  const process = store?.process;
  // Messages to a machine that is unknown get nowhere, because the store's end never opens.
  const storeHost = store?.host ?? host;
  let isClientOpen = true;
  let isStoreOpen = process?.storage !== undefined;
  let served: FeedConnection | undefined;
  const up = new Pipe(cluster.network, host, storeHost, () => isStoreOpen && store?.process === process);
  const down = new Pipe(cluster.network, storeHost, host, () => isClientOpen);

  const reply: Reply = (messages, done) => {
    for (const bytes of messages) down.send("feed!", bytes, () => listener.onMessage(bytes));
    down.send("feed sent", undefined, () =>
      host.afterUs(listener.readUs?.() ?? 0, () => up.send("feed read", undefined, done)),
    );
  };
  const closeStore = (): void => {
    isStoreOpen = false;
    served?.close();
  };
  const watchClient = (): void => {
    if (++up.silentPings > STORE_SILENCE_PINGS) closeStore();
    else if (isStoreOpen) storeHost.afterUs(PING_US, watchClient);
  };
  const ping = (): void => {
    if (!isClientOpen) return;
    if (++down.silentPings > CLIENT_SILENCE_PINGS) {
      isClientOpen = false;
      listener.onBroken();
      return;
    }
    up.send("feed ping", undefined, () => down.send("feed pong", undefined, () => {}));
    host.afterUs(PING_US, ping);
  };

  up.send("feed open", undefined, () => {
    served = serveMethod(process?.storage as Storage, method, reply);
    watchClient();
  });
  host.afterUs(PING_US, ping);
  return {
    send: (bytes) => up.send("feed", bytes, () => served?.send(bytes)),
    close: () => {
      isClientOpen = false;
      up.send("feed close", undefined, closeStore);
    },
  };
}
