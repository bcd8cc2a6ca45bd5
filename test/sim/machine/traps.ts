/**
 * Traps for real time and real randomness: code that uses them during a run fails the run. The loop
 * keeps the real `setImmediate` for itself.
 */
import { NODE_TIMERS } from "../../../src/base/timers/real.js";

/** Replaces a member of an object; returns a function that puts the earlier one back. */
export function replace(owner: object, name: string, value: unknown): () => void {
  const before = Object.getOwnPropertyDescriptor(owner, name) as PropertyDescriptor;
  Object.defineProperty(owner, name, { configurable: true, writable: true, value });
  return () => Object.defineProperty(owner, name, before);
}

/** Sets the traps; returns a function that removes them. */
export function setTraps(): () => void {
  const trap = (owner: object, name: string): (() => void) =>
    replace(owner, name, (): never => {
      throw new Error(`${name} is used inside the simulator`);
    });
  const undo = [
    ...["setTimeout", "setInterval", "setImmediate"].map((name) => trap(globalThis, name)),
    ...["setTimeout", "setImmediate"].map((name) => trap(NODE_TIMERS, name)),
    trap(Date, "now"),
    trap(Object.getPrototypeOf(performance), "now"),
    trap(Math, "random"),
  ];
  return () => {
    for (const take of undo) take();
  };
}
