/**
 * Invariant: a connection between two Node processes has a large window in one direction only.
 *
 * Node stops reading a connection until its own write has ended. If both peers have more to write than
 * the kernels' buffers take, they wait for each other for ever. HTTP/2's own window fits into those
 * buffers, so the writes of one peer always end, and it reads again. The client chooses the direction:
 * it takes a large window for answers before its first call, or leaves it.
 *
 * Wrapping the socket in a JavaScript stream would keep Node reading, but would add overhead to every small call.
 */
import type { Http2Session, IncomingHttpHeaders } from "node:http2";
import { HTTP2_WINDOW_BYTES } from "./receive_windows.js";

const NODE_AGENT = /node|connect-es/i;

/** Returns whether a server may enlarge the window of a connection, given its first call. */
export function mayWidenRequests(session: Http2Session, headers: IncomingHttpHeaders): boolean {
  // Node's HTTP/2 itself sends no user-agent.
  if (!NODE_AGENT.test(headers["user-agent"] ?? "node")) return true;
  const { initialWindowSize = 0 } = session.remoteSettings;
  return Math.max(initialWindowSize, session.state.remoteWindowSize ?? 0) <= HTTP2_WINDOW_BYTES;
}
