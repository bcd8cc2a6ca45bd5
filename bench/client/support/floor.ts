/**
 * A store that does nothing: it answers each command of BatchCommands with a fixed response, on Node's
 * own HTTP/2. What a load costs here is the price of the transport. Prints its port, and exits when
 * stdin ends.
 */
import { createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { LOGICAL_BITS } from "../../../src/base/index.js";
import { fromBigInt, tikvpb, WireReader } from "../../../src/format/pb/index.js";

const HEAD_BYTES = 5;
const REQUESTS_TAG = 0x0a;
const IDS_FIELD = 2;
const UNIMPLEMENTED = 12;

/** A record as go-ycsb encodes it: column 0 with 100 bytes. */
const value = Buffer.concat([Uint8Array.of(8, 0, 2, 0xc8, 1), Buffer.alloc(100)]);
const onePcCommitTs = fromBigInt(BigInt(Date.now()) << LOGICAL_BITS);

const encoded = (response: tikvpb.BatchCommandsResponse.IResponse): Uint8Array =>
  tikvpb.BatchCommandsResponse.encode({ responses: [response] }).finish();

/** By the field number of the command. */
const RESPONSES = new Map([
  [1, encoded({ Get: { value } })],
  [3, encoded({ Prewrite: { onePcCommitTs } })],
  [13, encoded({ RawGet: { value } })],
  [15, encoded({ RawPut: {} })],
]);

/** Appends the fields that answer a message. The ids have the same field number in both directions. */
function answer(message: Uint8Array, fields: Uint8Array[]): void {
  const reader = new WireReader(message);
  while (reader.more) {
    const from = reader.at;
    const tag = reader.tag();
    if (tag === REQUESTS_TAG) {
      const command = reader.enter().tag() >>> 3;
      const response = RESPONSES.get(command);
      if (response === undefined) throw new Error(`the floor has no answer for command ${command}`);
      fields.push(response);
      continue;
    }
    reader.skip(tag);
    if (tag >>> 3 === IDS_FIELD) fields.push(message.subarray(from, reader.at));
  }
}

function serve(stream: ServerHttp2Stream): void {
  let rest: Buffer = Buffer.alloc(0);
  stream.on("data", (chunk: Buffer) => {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    const fields: Uint8Array[] = [new Uint8Array(HEAD_BYTES)];
    while (rest.length >= HEAD_BYTES && rest.length >= HEAD_BYTES + rest.readUInt32BE(1)) {
      const end = HEAD_BYTES + rest.readUInt32BE(1);
      answer(rest.subarray(HEAD_BYTES, end), fields);
      rest = rest.subarray(end);
    }
    if (fields.length === 1) return;
    const frame = Buffer.concat(fields);
    frame.writeUInt32BE(frame.length - HEAD_BYTES, 1);
    stream.write(frame);
  });
}

const server = createServer();
server.on("stream", (stream: ServerHttp2Stream, headers) => {
  const head = { ":status": 200, "content-type": "application/grpc" };
  // A client that ends resets its streams.
  stream.on("error", () => {});
  if (headers[":path"] === "/tikvpb.Tikv/BatchCommands") {
    stream.respond(head);
    serve(stream);
  } else stream.respond({ ...head, "grpc-status": UNIMPLEMENTED }, { endStream: true });
});
server.listen(0, "127.0.0.1", () => {
  console.log(JSON.stringify({ port: (server.address() as AddressInfo).port }));
});
process.stdin.resume().on("end", () => process.exit(0));
