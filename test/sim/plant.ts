/** Puts faults into the methods of production's classes, and shows that a simulation's laws find them. */
import { test } from "uvu";
import * as assert from "uvu/assert";

const SEARCHED = 200;

export type Inside = Record<string, unknown>;
export type Method = (this: Inside, ...args: unknown[]) => unknown;

export function plant(owner: { prototype: object }, name: string, wrong: (right: Method) => Method) {
  return (): (() => void) => {
    const methods = owner.prototype as Record<string, Method>;
    const right = methods[name];
    if (right === undefined) throw new Error(`there is no method ${name} to plant a bug in`);
    methods[name] = wrong(right);
    return () => {
      methods[name] = right;
    };
  };
}

export const returning = (value: unknown) => (): Method => () => value;

/** Runs the right method with other arguments. */
export const withArgs =
  (change: (args: unknown[], self: Inside) => unknown[]) =>
  (right: Method): Method =>
    function (...args) {
      return right.apply(this, change(args, this));
    };

/** Adds a test for each bug. Its search begins at the seed that `firstSeeds` has for it, or at 0. */
export function testFinding(
  bugs: Readonly<Record<string, () => () => void>>,
  firstSeeds: Readonly<Record<string, number>>,
  live: (seed: number) => Promise<void>,
): void {
  for (const [name, put] of Object.entries(bugs)) {
    test(`the laws find it if ${name}`, async () => {
      const first = firstSeeds[name] ?? 0;
      const mend = put();
      let found: Error | undefined;
      for (let seed = first; seed < first + SEARCHED && found === undefined; seed++) {
        found = await live(seed).then(
          () => undefined,
          (error: Error) => error,
        );
        if (found !== undefined) console.log(`${name}: seed ${seed}: ${found.message}`);
      }
      mend();
      assert.match(found?.message ?? "no life has failed", /^law \d/);
    });
  }
}
