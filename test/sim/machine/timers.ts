/**
 * Node's timers on virtual time, for production code that uses them directly. A timer belongs to the
 * machine in whose turn it was started: it pauses and dies with that machine.
 */
import { syncBuiltinESMExports } from "node:module";
import promised from "node:timers/promises";
import { assert } from "../../../src/base/index.js";
import { NODE_TIMERS } from "../../../src/base/timers/real.js";
import { SimHost } from "./host.js";
import type { SimLoop } from "./loop.js";
import { replace } from "./traps.js";

/** Time until the next turn of a machine's event loop. */
const TURN_US = 50;

/** What production code uses of Node's Timeout. */
interface Handle {
  readonly cancel: () => void;
  unref(): void;
}

/** Replaces the timers; returns a function that puts the earlier ones back. */
export function useVirtualTimers(loop: SimLoop): () => void {
  const running = (): SimHost => {
    assert(loop.touched instanceof SimHost, "a timer is started in a turn of a machine");
    return loop.touched;
  };
  const nextTurn = (callback: () => void): void => void running().afterUs(TURN_US, callback);
  const undo = [
    ...[globalThis, NODE_TIMERS].flatMap((owner) => [
      replace(owner, "setTimeout", (callback: () => void, delayMs: number): Handle => {
        return { cancel: running().after(Math.max(1, delayMs), callback), unref: () => undefined };
      }),
      replace(owner, "clearTimeout", (handle?: Handle) => handle?.cancel()),
      replace(owner, "setImmediate", nextTurn),
    ]),
    replace(promised, "setImmediate", () => new Promise<void>(nextTurn)),
  ];
  syncBuiltinESMExports();
  return () => {
    for (const take of undo) take();
    syncBuiltinESMExports();
  };
}
