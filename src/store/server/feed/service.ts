/**
 * The calls of the change feed: cdcpb.ChangeData and rutilepb.ChangeFeed. It joins a gRPC stream to a
 * stream of storage/feed. Not here: the messages (change_data.ts, watch.ts).
 */
import { type ServerDuplexStream, status, type UntypedServiceImplementation } from "@grpc/grpc-js";
import type { cdcpb, rutilepb } from "../../../format/pb/index.js";
import type { FeedAbort, Storage } from "../../storage/index.js";
import { type GrpcStatus, SERVER_DRAINING } from "../grpc_status.js";
import { ChangeDataProtocol } from "./change_data.js";
import type { FeedProtocol } from "./protocol.js";
import { WatchProtocol } from "./watch.js";

type ChangeDataCall = ServerDuplexStream<cdcpb.ChangeDataRequest, cdcpb.IChangeDataEvent>;
type WatchCall = ServerDuplexStream<rutilepb.WatchRequest, rutilepb.IWatchResponse>;
type Served = Pick<Storage, "clusterId" | "feed">;

const MULTIPLEXING = "stream-multiplexing";

const ABORTS: Readonly<Record<FeedAbort, GrpcStatus>> = {
  stopping: SERVER_DRAINING,
  notRead: { code: status.UNKNOWN, details: "the client does not read its change feed" },
};

function serve<Request, Response>(
  { feed }: Served,
  call: ServerDuplexStream<Request, Response>,
  protocol: FeedProtocol<Request, Response>,
): void {
  let isOver = false;
  const end = (failure?: GrpcStatus): void => {
    if (isOver) return;
    isOver = true;
    if (failure === undefined) call.end();
    else call.emit("error", failure);
  };
  const stream = feed.open({
    send: (events, done) => {
      const messages = protocol.messagesOf(events);
      const last = messages.pop() as Response;
      for (const message of messages) call.write(message);
      call.write(last, done);
    },
    abort: (why) => end(ABORTS[why]),
  });
  call.on("data", (request: Request) => {
    const invalid = isOver ? undefined : protocol.take(request, stream);
    if (invalid === undefined) return;
    stream.close();
    end(invalid);
  });
  // TiCDC finds out whether a method exists by closing its side and waiting for the end of the call.
  call.on("end", () => {
    stream.close();
    end();
  });
  call.on("close", () => stream.close());
  call.on("cancelled", () => stream.close());
}

/** Returns the grpc-js handlers of cdcpb.ChangeData. */
export function changeDataHandlers(storage: Served): UntypedServiceImplementation {
  const EventFeed = (call: ChangeDataCall, isMultiplexed = false): void =>
    serve(storage, call, new ChangeDataProtocol(storage.clusterId, isMultiplexed));
  const EventFeedV2 = (call: ChangeDataCall): void => {
    const lists = call.metadata.get("features");
    const features = lists.flatMap((list) => list.toString().split(",")).map((name) => name.trim());
    const unknown = features.filter((name) => name !== MULTIPLEXING && name !== "");
    if (unknown.length === 0) EventFeed(call, features.includes(MULTIPLEXING));
    else call.emit("error", { code: status.UNIMPLEMENTED, details: unknown.join(",") });
  };
  return { EventFeed: (call: ChangeDataCall) => EventFeed(call), EventFeedV2 };
}

/** Returns the grpc-js handlers of rutilepb.ChangeFeed. */
export function watchHandlers(storage: Served): UntypedServiceImplementation {
  return { Watch: (call: WatchCall) => serve(storage, call, new WatchProtocol(storage.clusterId)) };
}
