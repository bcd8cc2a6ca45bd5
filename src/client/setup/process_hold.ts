/** Whether a client keeps its process alive while it has no call and no watch. */
import { HOUR_MS } from "../../base/index.js";
import { startInterval, type Timer } from "../../base/timers/index.js";
import type { Connection } from "../connect.js";

/** How often a client that holds nothing ends its idle streams, ms. */
const REST_MS = 250;

export interface ProcessHold {
  readonly hold: (isHeld: boolean) => void;
  /** Call it before the connection is dropped. */
  readonly endHold: () => void;
}

export function processHold({ link, pd, rpc }: Connection): ProcessHold {
  if (link !== undefined) return { hold: (isHeld) => link.hold(isHeld), endHold: () => link.hold(true) };
  // A channel of grpc-js holds the process as long as it has a stream; the next call opens a new one.
  const rest = (): void => {
    rpc.endIdleStreams?.();
    pd.endIdleStreams();
  };
  let timer: Timer | undefined;
  let isEnded = false;
  const hold = (isHeld: boolean): void => {
    timer?.stop();
    if (isEnded) return;
    // The streams may have been ended already, so a timer holds the process in their place.
    timer = isHeld ? startInterval(() => {}, HOUR_MS) : startInterval(rest, REST_MS);
    if (!isHeld) timer.unref();
  };
  const endHold = (): void => {
    isEnded = true;
    timer?.stop();
  };
  return { hold, endHold };
}
