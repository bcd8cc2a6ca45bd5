/** A gRPC service of one method, which answers with the bytes that it got. */
import { Server, type ServiceDefinition } from "@grpc/grpc-js";

export const bytesIdentity = (bytes: Buffer): Buffer => bytes;
export const ECHO = {
  echo: {
    path: "/test.Echo/Echo",
    requestStream: false,
    responseStream: false,
    requestSerialize: bytesIdentity,
    requestDeserialize: bytesIdentity,
    responseSerialize: bytesIdentity,
    responseDeserialize: bytesIdentity,
  },
} satisfies ServiceDefinition;

/** Returns a server of ECHO that listens nowhere. */
export function echoServer(): Server {
  const server = new Server();
  server.addService(ECHO, {
    echo: (call: { request: Buffer }, reply: (error: null, value: Buffer) => void) => {
      reply(null, call.request);
    },
  });
  return server;
}
