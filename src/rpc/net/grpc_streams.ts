/**
 * Puts a link between the streams of an HTTP/2 server and their sockets: what a stream writes
 * passes through `GrpcLink.send`, unless it is small. It replaces the two methods with which a
 * Writable writes, so grpc-js and its callers notice nothing. Hot: every answer passes through
 * here.
 */
import type { Http2Server, ServerHttp2Session, ServerHttp2Stream } from "node:http2";
import { status } from "@grpc/grpc-js";
import { GrpcLink, type LinkOptions, type WriteDone } from "./grpc_link.js";
import { PIECE_MIN_BYTES } from "./send_credit.js";

/** Bytes up to which a write bypasses the link. */
const SMALL_BYTES = 4096;

interface Chunk {
  readonly chunk: Buffer;
}
type Write = (bytes: Buffer, encoding: BufferEncoding, done: WriteDone) => void;
type WriteMany = (chunks: readonly Chunk[], done: WriteDone) => void;
/** A stream with the two methods that an implementer of Writable provides. */
type Writing = ServerHttp2Stream & { _write: Write; _writev: WriteMany };

const BYTES = "buffer" as BufferEncoding;

/** Gives each connection of `server` a link. Call it before the first connection. */
export function linkStreams(server: Http2Server, options: LinkOptions): void {
  const links = new WeakMap<object, GrpcLink>();
  server.prependListener("session", (session: ServerHttp2Session) => {
    links.set(session, new GrpcLink(session, options));
  });
  // Must be the first listener: grpc-js may answer in its own.
  server.prependListener("stream", (stream: ServerHttp2Stream) => {
    const link = links.get(stream.session as object);
    if (link !== undefined) linkStream(stream as Writing, link);
  });
}

function linkStream(stream: Writing, link: GrpcLink): void {
  const { _write: write, _writev: writeMany } = stream;
  const writePlain = (bytes: Buffer, done: WriteDone): void => write.call(stream, bytes, BYTES, done);
  const send = (bytes: Buffer, done: WriteDone): void => {
    const isPiece = bytes.length <= PIECE_MIN_BYTES;
    if (bytes.length <= SMALL_BYTES || (isPiece && link.mayPass(bytes.length))) {
      writePlain(bytes, done);
    } else link.send(stream, bytes, writePlain, done);
  };
  stream._write = (bytes, _encoding, done) => send(bytes, done);
  stream._writev = (chunks, done) => {
    let bytes = 0;
    for (const { chunk } of chunks) bytes += chunk.length;
    if (bytes <= SMALL_BYTES || link.mayPass(bytes)) {
      writeMany.call(stream, chunks, done);
      return;
    }
    const next = (index: number): void => {
      const entry = chunks[index];
      if (entry === undefined) done();
      else send(entry.chunk, (error) => (error ? done(error) : next(index + 1)));
    };
    next(0);
  };
  countCall(stream, link);
}

/** Reports the start and end of a call to the link. */
function countCall(stream: ServerHttp2Stream, link: GrpcLink): void {
  link.onCall();
  stream.once("close", () => {
    // A client may reset a call while the answer is on its way. That happens at a deadline, which
    // expires on both sides at the same time.
    const sent = (stream.sentTrailers ?? stream.sentHeaders)?.["grpc-status"];
    const isLate = Number(sent) === status.DEADLINE_EXCEEDED;
    link.onEnd(stream.aborted || stream.rstCode !== 0 || isLate);
  });
}
