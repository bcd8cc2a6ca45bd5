/**
 * Listens to abort signals at a cost that does not grow with the number of listeners. Node walks all listeners
 * of a signal to add or remove one, and one signal may end tens of thousands of calls.
 */

interface Audience {
  readonly listeners: Set<() => void>;
  readonly tell: () => void;
}

const audiences = new WeakMap<AbortSignal, Audience>();

function audienceOf(signal: AbortSignal): Audience {
  const known = audiences.get(signal);
  if (known !== undefined) return known;
  const listeners = new Set<() => void>();
  const tell = (): void => {
    for (const listener of [...listeners]) if (listeners.delete(listener)) listener();
  };
  const audience = { listeners, tell };
  audiences.set(signal, audience);
  return audience;
}

/** Calls `listener` when the signal fires; not if it has fired already. */
export function onAbort(signal: AbortSignal, listener: () => void): void {
  const { listeners, tell } = audienceOf(signal);
  if (listeners.size === 0) signal.addEventListener("abort", tell, { once: true });
  listeners.add(listener);
}

/** Undoes onAbort(). */
export function offAbort(signal: AbortSignal, listener: () => void): void {
  const { listeners, tell } = audienceOf(signal);
  if (listeners.delete(listener) && listeners.size === 0) signal.removeEventListener("abort", tell);
}
