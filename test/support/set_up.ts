/** The set-up of a suite. uvu drops what a `before` hook throws, so that its cases would fail without a cause. */
import type { Callback, Test } from "uvu";

/** Runs `work` before the first case of the suite, and prints its error. */
export function setUp<T>(suite: Pick<Test<T>, "before">, work: Callback<T>): void {
  suite.before(async (context) => {
    try {
      await work(context);
    } catch (error) {
      console.error("the set-up has failed:", error);
      throw error;
    }
  });
}
