/**
 * The signals that ask a process to stop. One request often arrives twice: a terminal, `timeout` and systemd signal
 * the whole group, and a launcher in that group, such as npm, passes its own signal on.
 */

const SIGNALS = ["SIGINT", "SIGTERM"] as const;
/** Signals within this time after the first belong to the same request. */
const ECHO_MS = 1000;

type OnSignal = (signal: NodeJS.Signals) => void;

/**
 * Calls `onFirst` at the first request to stop, and `onLater` at each later one. Without `onLater`, a later one ends
 * the process. Returns what undoes this.
 */
export function onStopSignals(onFirst: OnSignal, onLater?: OnSignal): () => void {
  let phase: "none" | "first" | "later" = "none";
  const undo = (): void => {
    for (const signal of SIGNALS) process.off(signal, onSignal);
  };
  const endEchoes = (): void => {
    phase = "later";
    if (onLater === undefined) undo();
  };
  const onSignal: OnSignal = (signal) => {
    if (phase === "later") onLater?.(signal);
    if (phase !== "none") return;
    phase = "first";
    // After a long turn the timer fires before an echo that has long arrived is read. An immediate follows that read.
    setTimeout(() => setImmediate(endEchoes), ECHO_MS).unref();
    onFirst(signal);
  };
  for (const signal of SIGNALS) process.on(signal, onSignal);
  return undo;
}
