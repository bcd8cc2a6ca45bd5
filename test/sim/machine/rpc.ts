/**
 * Calls over the simulated network. Both the request and the answer may get lost; the caller then
 * gets a timeout, and the request may have been executed.
 */
import type { SimHost } from "./host.js";
import type { SimNetwork } from "./network.js";

export interface Call<T> {
  readonly from: SimHost;
  readonly to: SimHost;
  readonly kind: string;
  /** For the trace. */
  readonly text: string;
  readonly timeoutUs: number;
  /** Whether its messages are never lost at random, as on a TCP connection that lasts. */
  readonly isReliable?: boolean;
  /** Runs in a turn of the target; may call `answer` at any time, at most once. */
  readonly work: (answer: (result: T) => void) => void;
  /** Runs once, in a turn of the caller; undefined: no answer in time. */
  readonly done: (result: T | undefined) => void;
}

/** Makes a call. */
export function callOver<T>(network: SimNetwork, call: Call<T>): void {
  const { from, to, kind, text, isReliable = false } = call;
  const { incarnation } = from;
  let isOver = false;
  const end = (result: T | undefined): void => {
    if (isOver || (network.endsCallsInCrash && from.incarnation !== incarnation)) return;
    isOver = true;
    timeout.cancel();
    call.done(result);
  };
  const timeout = from.afterUs(call.timeoutUs, () => end(undefined));
  let isTaken = false;
  const takeOnce = (): void => {
    // A connection delivers a request only once, even if the network duplicates the message.
    if (isTaken) return;
    isTaken = true;
    to.turn(() =>
      call.work((result) => {
        network.send(
          {
            from: to.name,
            to: from.name,
            kind: `${kind}!`,
            bytes: "",
            atUs: to.localUs,
            isReliable,
          },
          () => from.turn(() => end(result)),
        );
      }),
    );
  };
  network.send({ from: from.name, to: to.name, kind, bytes: text, atUs: from.localUs, isReliable }, takeOnce);
}
