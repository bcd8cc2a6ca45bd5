/** The link on the store's port: the direct calls, within the bounds of BatchCommands. */
import { http2Stream } from "../../../rpc/grpc/index.js";
import { type CallRoute, type LinkResponse, LinkStreams, type PortStream } from "../../../rpc/link/index.js";
import { takenBytes } from "../../../rpc/net/index.js";
import { resourceExhausted } from "../grpc_status.js";
import { ReaderWatchdog } from "../guard/reader_watchdog.js";
import type { ServerMetrics } from "../metrics.js";
import type { ServerOptions } from "../options.js";
import { type DirectRouteDeps, directRoutes } from "./routes.js";

export function portLinks(options: ServerOptions, deps: DirectRouteDeps, metrics: ServerMetrics): LinkStreams {
  const { clock, logger } = deps;
  const watchdog = new ReaderWatchdog<PortStream>({
    timeoutMs: options.slowReaderTimeoutMs,
    takenBytes: ({ call, sentBytes }) => sentBytes + takenBytes(http2Stream(call)),
    end: (stream) => {
      logger.warn("link closed: its client does not read");
      stream.fail(resourceExhausted("responses are not read"));
    },
  });
  const measured = (type: string, route: CallRoute): CallRoute => {
    const end = (beganMs: number, answer: LinkResponse): LinkResponse => {
      metrics.observeCalls(type, (clock.monotonicMs() - beganMs) / 1000);
      if (!(answer instanceof Uint8Array)) metrics.countFailure(type);
      return answer;
    };
    return (request, caller) => {
      const beganMs = clock.monotonicMs();
      const answer = route(request, caller);
      return answer instanceof Promise ? answer.then((it) => end(beganMs, it)) : end(beganMs, answer);
    };
  };
  // "/link/Read" counts as link_read.
  const typeOf = (path: string): string => path.slice(1).replace("/", "_").toLowerCase();
  return new LinkStreams(
    directRoutes(deps).map(([path, route]) => [path, measured(typeOf(path), route)]),
    {
      streamCallsMax: options.batchStreamInflightMax,
      callsMax: options.batchTotalInflightMax,
      unsentBytesMax: options.streamBufferedMaxBytes,
      onSlowReader: (stream, isSlow) => (isSlow ? watchdog.watch(stream) : watchdog.forget(stream)),
    },
  );
}
