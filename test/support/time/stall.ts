/** A stall as a fault: the process stands still, as it does under a long collection or a busy host. */

/** Blocks this process for `ms`. Timers that fall due meanwhile run before any socket is read. */
export function stall(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
