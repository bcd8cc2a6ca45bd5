/** Runs asynchronous tasks one at a time, in order. Callers must bound the number that wait. */
import { reportedElsewhere } from "../index.js";

export class Serial {
  private last: Promise<unknown> = Promise.resolve();

  run<T>(work: () => Promise<T>): Promise<T> {
    const result = this.last.then(work);
    this.last = result.catch(reportedElsewhere);
    return result;
  }

  /** Resolves when all tasks so far have ended. Never rejects. */
  settled(): Promise<unknown> {
    return this.last;
  }
}
