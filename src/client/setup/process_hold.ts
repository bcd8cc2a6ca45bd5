/** Whether a client keeps its process alive while it has no call and no watch. */
import { startInterval, type Timer } from "../../timers/index.js";
import type { Connection } from "../connect.js";

/** How often a client that holds nothing ends its idle streams, ms. */
const REST_MS = 250;

/** Returns the switch. Set it to true before the connection is dropped. */
export function processHold({ link, pd, rpc }: Connection): (isHeld: boolean) => void {
  if (link !== undefined) return (isHeld) => link.hold(isHeld);
  // A channel of grpc-js holds the process as long as it has a stream; the next call opens a new one.
  const rest = (): void => {
    rpc.endIdleStreams?.();
    pd.endIdleStreams();
  };
  let timer: Timer | undefined;
  return (isHeld) => {
    timer?.stop();
    timer = isHeld ? undefined : startInterval(rest, REST_MS);
    timer?.unref();
  };
}
