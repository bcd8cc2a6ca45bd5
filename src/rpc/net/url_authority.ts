/**
 * Lets in Go clients that name the server by a URL, as `etcdctl endpoint status` of etcd 3.4 does. Node's
 * HTTP/2 refuses such an `:authority` and reads connections natively, so the beginning of a connection is
 * read here, before Node has it. Go clients send no request before the server's SETTINGS; those come from
 * here, and their acknowledgment, which Node does not expect, ends here. Other clients go straight on.
 * The header arrives once for a connection, with its first request; later ones refer to it.
 * Source: RFC 9113, sections 3.4, 4.1 and 6.5; RFC 7541, appendix B.
 */
import type { Socket } from "node:net";

const FRAME_HEADER_BYTES = 9;
const HEADERS = 1;
const SETTINGS = 4;
const WINDOW_UPDATE = 8;
const ACK = 1;
const MAX_CONCURRENT_STREAMS = 3;

/** How Go clients begin: the preface, and SETTINGS that are empty. */
const GO_START = Buffer.concat([
  Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
  Buffer.of(0, 0, 0, SETTINGS, 0, 0, 0, 0, 0),
]);

/** What a client may send before its first request can be read; one that sends more is cut. */
const WAITING_BYTES_MAX = 256 * 1024;
const WAITING_READS_MAX = 1000;
/** A client that does not acknowledge SETTINGS for so long is cut. */
const ACK_MS = 10_000;
/** A client without a request for so long goes on to Node: one that names a URL asks at once. */
const REQUEST_MS = 1000;

/**
 * "http://" and "http:--" in HPACK's Huffman code, but for the last bit, which is the same. The codes of
 * "/" and "-" have the same length, so nothing else in the header moves.
 */
const URL_START = Buffer.from("9d29aee30c", "hex");
const ALLOWED_START = Buffer.from("9d29aee2cb", "hex");
/** ":authority" with a new value, before the value's length. */
const AUTHORITY = 0x41;

interface Opening {
  /** Where the acknowledgment of SETTINGS begins. */
  readonly ackAt: number | undefined;
  /** The first request, or another frame that Node should see soon. */
  readonly first: Buffer | undefined;
}

/** Reads the complete frames after GO_START, up to what is looked for. */
function readOpening(bytes: Buffer): Opening {
  let ackAt: number | undefined;
  let first: Buffer | undefined;
  let at = GO_START.length;
  while (at + FRAME_HEADER_BYTES <= bytes.length && (ackAt === undefined || first === undefined)) {
    const end = at + FRAME_HEADER_BYTES + bytes.readUIntBE(at, 3);
    if (end > bytes.length) break;
    const type = bytes[at + 3];
    const isAck = type === SETTINGS && ((bytes[at + 4] as number) & ACK) !== 0;
    if (isAck) ackAt ??= at;
    else if (type !== SETTINGS && type !== WINDOW_UPDATE) first ??= bytes.subarray(at, end);
    at = end;
  }
  return { ackAt, first };
}

/** Clients must know the limit before their first calls: those above it would be refused. */
function settingsOf(streamsMax: number): Buffer {
  const frame = Buffer.of(0, 0, 6, SETTINGS, 0, 0, 0, 0, 0, 0, MAX_CONCURRENT_STREAMS, 0, 0, 0, 0);
  frame.writeUInt32BE(streamsMax, frame.length - 4);
  return frame;
}

/** Changes a URL in a request to a name that Node admits. */
function allowUrl(frame: Buffer): void {
  if (frame[3] !== HEADERS) return;
  const at = frame.indexOf(URL_START, FRAME_HEADER_BYTES);
  if (at >= 2 && frame[at - 2] === AUTHORITY) frame.set(ALLOWED_START, at);
}

/** Takes a socket whose first unread bytes are an HTTP/2 connection's, and passes it on. */
export function admitUrlAuthority(socket: Socket, streamsMax: number, next: (socket: Socket) => void): void {
  let bytes: Buffer = Buffer.alloc(0);
  let reads = 0;
  let isGreeted = false;
  let ackAt: number | undefined;
  let timer: NodeJS.Timeout | undefined;

  const stop = (): void => {
    clearTimeout(timer);
    socket.removeListener("readable", onReadable);
    socket.removeListener("close", stop);
    socket.removeListener("end", cut);
  };
  const cut = (): void => {
    stop();
    socket.destroy();
  };
  const pass = (): void => {
    stop();
    const rest = ackAt === undefined ? [] : [bytes.subarray(ackAt + FRAME_HEADER_BYTES)];
    socket.unshift(Buffer.concat([bytes.subarray(0, ackAt), ...rest]));
    next(socket);
  };
  const onReadable = (): void => {
    for (let chunk = socket.read(); chunk !== null; chunk = socket.read()) {
      bytes = Buffer.concat([bytes, chunk]);
      reads++;
    }
    if (!isGreeted) {
      const known = Math.min(bytes.length, GO_START.length);
      if (GO_START.compare(bytes, 0, known, 0, known) !== 0) {
        pass();
        return;
      }
      if (known < GO_START.length) return;
      isGreeted = true;
      socket.write(settingsOf(streamsMax));
    }
    const opening = readOpening(bytes);
    if (opening.ackAt !== undefined && ackAt === undefined) {
      ackAt = opening.ackAt;
      clearTimeout(timer);
      timer = setTimeout(pass, REQUEST_MS);
    }
    if (ackAt !== undefined && opening.first !== undefined) {
      allowUrl(opening.first);
      pass();
    } else if (bytes.length > WAITING_BYTES_MAX || reads > WAITING_READS_MAX) cut();
  };
  timer = setTimeout(cut, ACK_MS);
  socket.on("readable", onReadable);
  socket.once("close", stop);
  socket.once("end", cut);
  onReadable();
}
