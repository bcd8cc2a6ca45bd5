/**
 * Decides how large the receive windows of a server's connections are. Not here: how they follow the
 * speed of a link (grpc/flow/receive_windows.ts).
 *
 * A call that streams requests holds a whole window while the server does not read it, so all such
 * calls share a budget. Calls with one request are always read, and do not count.
 */
import type { Http2Server, Http2Session, IncomingHttpHeaders, ServerHttp2Stream } from "node:http2";
import { mayWidenRequests, ReceiveWindows } from "../grpc/index.js";

/** Streams that may have the whole window. Twice as many get half of it each, and so on. */
export const WHOLE_WINDOWS_MAX = 256;
/** One stream between stores carries what many clients write, so it gets as many windows. */
export const STORE_WINDOWS = 4;
/** The number of stores and concurrent-recv-snap-limit bound these streams. */
const STORE_PATHS = new Set(["BatchRaft", "Raft", "Snapshot"].map((it) => `/tikvpb.Tikv/${it}`));

interface Connection {
  readonly windows: ReceiveWindows;
  /** Open streams of STORE_PATHS. */
  storeStreams: number;
  /** Known from the first call on. */
  mayWiden?: boolean;
}

export class GrpcWindows {
  private readonly connections = new Map<Http2Session, Connection>();
  private clientStreams = 0;
  /** The power of two by which the windows of clients are divided. */
  private divisor = 1;

  constructor(
    private readonly windowBytes: number,
    private readonly streamsRequests: (path: string) => boolean,
  ) {}

  /** Call it before the first connection. */
  govern(server: Http2Server): void {
    server.on("session", (session) => {
      const connection = { windows: new ReceiveWindows(session), storeStreams: 0 };
      this.connections.set(session, connection);
      session.once("close", () => this.connections.delete(session));
      this.resize(connection);
    });
    server.prependListener("stream", (stream: ServerHttp2Stream, headers) => this.onStream(stream, headers));
  }

  private onStream(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    const session = stream.session as Http2Session;
    const connection = this.connections.get(session);
    if (connection === undefined) return;
    connection.mayWiden ??= mayWidenRequests(session, headers);
    if (connection.mayWiden) connection.windows.watch(stream);
    const path = headers[":path"] ?? "";
    if (!this.streamsRequests(path)) return;
    const count = (change: number): void => {
      if (STORE_PATHS.has(path)) this.countOfStore(connection, change);
      else this.countOfClients(change);
    };
    count(1);
    stream.once("close", () => count(-1));
  }

  private countOfStore(connection: Connection, change: number): void {
    connection.storeStreams += change;
    this.resize(connection);
  }

  private countOfClients(change: number): void {
    this.clientStreams += change;
    const fitting = WHOLE_WINDOWS_MAX * this.divisor;
    // Windows grow later than they shrink, so a stream that comes and goes does not change them all.
    if (this.clientStreams > fitting) this.divisor *= 2;
    else if (this.divisor > 1 && this.clientStreams <= fitting / 3) this.divisor /= 2;
    else return;
    for (const connection of this.connections.values()) this.resize(connection);
  }

  private resize({ storeStreams, windows }: Connection): void {
    const share = storeStreams > 0 ? STORE_WINDOWS / storeStreams : 1 / this.divisor;
    windows.setStreamWindow(share * this.windowBytes);
  }
}
