const RESOLVED = Promise.resolve();

/**
 * Calls back once a round of microtasks has passed without a new item. Concurrent calls are therefore sent in one
 * batch, and a single call waits for neither a timer nor a turn of the event loop. Hot path.
 */
export class MicrotaskBatcher {
  private isScheduled = false;
  private hasGrown = false;

  constructor(private readonly onBatchReady: () => void) {}

  onAdded(): void {
    this.hasGrown = true;
    if (!this.isScheduled) this.afterRound();
  }

  private readonly afterRound = (): void => {
    this.isScheduled = this.hasGrown;
    this.hasGrown = false;
    if (this.isScheduled) void RESOLVED.then(this.afterRound);
    else this.onBatchReady();
  };
}
