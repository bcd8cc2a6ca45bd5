/** A gRPC service that only takes and gives bytes, behind the injector of the product. */
import {
  type Client,
  Server,
  type ServerReadableStream,
  type ServerUnaryCall,
  type ServerWritableStream,
  type sendUnaryData,
} from "@grpc/grpc-js";
import { KIB } from "../../../src/base/index.js";
import { LINK_DEFAULTS } from "../../../src/rpc/net/grpc_link.js";
import { type GrpcInjector, grpcInjector, pacedWrite } from "../../../src/rpc/net/index.js";
import { bytesIdentity as same } from "../server/echo.js";

const EXCHANGE = "/test.Bytes/Exchange";
const FEED = "/test.Bytes/Feed";
/** Takes a stream of requests, and never reads it. */
export const UNREAD = "/test.Bytes/Unread";
const EVENT = Buffer.alloc(32 * KIB);

type Reply = sendUnaryData<Buffer>;

export function bytesService(streamWindowBytes = LINK_DEFAULTS.streamWindowBytes): GrpcInjector {
  const server = new Server({ "grpc.max_receive_message_length": -1 });
  const answer = ({ request }: ServerUnaryCall<Buffer, Buffer>, reply: Reply): void =>
    reply(null, Buffer.alloc(request.readUInt32BE()));
  const give = async (call: ServerWritableStream<Buffer, Buffer>): Promise<void> => {
    const bytes = call.request.readUInt32BE();
    for (let sent = 0; sent < bytes; sent += EVENT.length) await pacedWrite(call, EVENT);
    call.end();
  };
  const take = (call: ServerReadableStream<Buffer, Buffer>, reply: Reply): void =>
    void call.resume().on("end", () => reply(null, Buffer.alloc(0)));
  server.register(EXCHANGE, answer, same, same, "unary");
  server.register(FEED, give, same, same, "serverStream");
  server.register(UNREAD, () => {}, same, same, "bidi");
  for (const method of ["BatchRaft", "Snapshot"]) {
    server.register(`/tikvpb.Tikv/${method}`, take, same, same, "clientStream");
  }
  return grpcInjector(server, { ...LINK_DEFAULTS, streamWindowBytes });
}

function requestOf(bytes: number, answerBytes: number): Buffer {
  const request = Buffer.alloc(4 + bytes);
  request.writeUInt32BE(answerBytes);
  return request;
}

/** Sends `up` bytes in one call, and gets `down` bytes. */
export function exchange(client: Client, up: number, down: number): Promise<void> {
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest(EXCHANGE, same, same, requestOf(up, down), (error, answer) => {
      if (answer?.length === down) resolve();
      else reject(error ?? new Error("the answer has another length"));
    });
  });
}

/** Gets `bytes` as a stream of events. */
export async function feed(client: Client, bytes: number): Promise<void> {
  await client.makeServerStreamRequest(FEED, same, same, requestOf(0, bytes)).toArray();
}
