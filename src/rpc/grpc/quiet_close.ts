/** Under Deno, the GOAWAY of a client that closes can abort the process, by an assertion of nghttp2. */
import type { ClientHttp2Session } from "node:http2";
import type { Socket } from "node:net";

/** Makes `session.close()` end the socket after the last call, without a GOAWAY. */
export function closeQuietly(session: ClientHttp2Session, socket: Socket): void {
  const { close, request } = session;
  let calls = 0;
  let isClosing = false;
  const endIfIdle = (): void => {
    if (isClosing && calls === 0) socket.destroy();
  };
  session.request = (...given) => {
    const stream = request.apply(session, given);
    calls++;
    return stream.once("close", () => {
      calls--;
      endIfIdle();
    });
  };
  session.close = () => {
    isClosing = true;
    endIfIdle();
  };
  // After the server's GOAWAY, the session must refuse new calls.
  session.prependOnceListener("goaway", () => {
    session.close = close;
  });
}
