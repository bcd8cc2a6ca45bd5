/** Tests that each go on with the cluster that the one before has left. */
import { suite, type Test } from "uvu";
import * as assert from "uvu/assert";
import { Machines } from "./machines.js";

export class Story {
  readonly machines = new Machines();
  private readonly test: Test;
  private failed: string | undefined;

  constructor(
    name: string,
    private readonly canRun: boolean,
  ) {
    this.test = suite(name);
  }

  step(name: string, work: () => Promise<void>): void {
    (this.canRun ? this.test : this.test.skip)(name, async () => {
      assert.is(this.failed, undefined, `not tried, because "${this.failed}" has failed`);
      await this.machines.explaining(work).catch((error: unknown) => {
        this.failed = name;
        throw error;
      });
    });
  }

  atEnd(work: () => Promise<void>): void {
    this.test.after(work);
  }

  run(): void {
    this.atEnd(() => this.machines.close());
    this.test.run();
  }
}
