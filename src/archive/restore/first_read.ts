/**
 * Tells the caller of a restore when its keys are about to be written. A restore reads the files of its point only
 * when its checks of the cluster have passed, and can write no key before it has read one.
 */
import type { BackupPlace } from "../../external_storage/index.js";

export class FirstRead {
  private work: (() => Promise<void>) | undefined;
  private done: Promise<void> | undefined;

  /** Returns the place in which to find the point. */
  watching(place: BackupPlace): BackupPlace {
    return {
      ...place,
      below: (name) => this.watching(place.below(name)),
      input: (name) => this.ready().then(() => place.input(name)),
      stream: (name) => this.ready().then(() => place.stream(name)),
    };
  }

  /** Call it when the point is found. The next read runs `work`, and all reads wait for it or fail with it. */
  awaits(work: () => Promise<void>): void {
    this.work = work;
  }

  private async ready(): Promise<void> {
    this.done ??= this.work?.();
    await this.done;
  }
}
