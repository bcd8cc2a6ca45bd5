/** Users that programs of a test become. They are only numbers, and need no account. */
import { requires } from "../requires.js";

export const [USER, MEMBER, STRANGER] = [61_001, 61_002, 61_003];
/** USER and MEMBER are in it, beside groups of their own. */
export const GROUP = 61_000;

export function canBeOthers(): boolean {
  return requires("root, to run as other users", () => process.getuid?.() === 0);
}

/** Returns code for a program that has loaded all it needs: the checkout may be closed to the user. */
export function become(uid: number): string {
  const groups = uid === STRANGER ? "" : GROUP;
  return `process.setgroups([${groups}]); process.setgid(${uid}); process.setuid(${uid});`;
}
