/** Gives the connections of a grpc-js channel large windows for answers. */
import type { ClientHttp2Session } from "node:http2";
import type { Client } from "@grpc/grpc-js";
import { LIMITS } from "../../../base/index.js";
import { onSession } from "../channel_internals.js";
import { HTTP2_WINDOW_BYTES, ReceiveWindows } from "./receive_windows.js";

/** A client takes the window that its server has, so one key of a store governs both directions. */
function followServer(session: ClientHttp2Session): void {
  const windows = new ReceiveWindows(session);
  const follow = (): void => {
    const { initialWindowSize: bytes = HTTP2_WINDOW_BYTES } = session.remoteSettings;
    windows.setStreamWindow(bytes === HTTP2_WINDOW_BYTES ? LIMITS.grpcStreamWindowBytes : bytes);
  };
  // The server must know of the large window before the first call (one_way.ts).
  follow();
  const request = session.request.bind(session);
  session.request = (...given) => {
    const stream = request(...given);
    windows.watch(stream);
    // Node emits no more "remoteSettings" once grpc-js has removed all listeners of the session.
    return stream.on("response", follow);
  };
}

/** Call it on a new channel. Our servers then keep the window for its requests small. */
export function widenAnswers(channel: Client): void {
  onSession(channel, followServer);
}
