/**
 * Traps for real time and real randomness: code that uses them during a run fails the run. The loop
 * keeps the real `setImmediate` for itself.
 */

/** Sets the traps; returns a function that removes them. */
export function setTraps(): () => void {
  const undo: (() => void)[] = [];
  const trap = (owner: object, name: string): void => {
    const before = Object.getOwnPropertyDescriptor(owner, name) as PropertyDescriptor;
    const value = (): never => {
      throw new Error(`${name} is used inside the simulator`);
    };
    Object.defineProperty(owner, name, { configurable: true, writable: true, value });
    undo.push(() => Object.defineProperty(owner, name, before));
  };
  for (const name of ["setTimeout", "setInterval", "setImmediate"]) trap(globalThis, name);
  trap(Date, "now");
  trap(Math, "random");
  return () => {
    for (const take of undo) take();
  };
}
