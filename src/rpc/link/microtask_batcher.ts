const RESOLVED = Promise.resolve();

/**
 * Calls back when a round of microtasks has added nothing. So concurrent calls are sent in one batch, and a single call
 * waits for no timer and no turn of the event loop. Hot path.
 */
export class MicrotaskBatcher {
  private isScheduled = false;
  private hasGrown = false;

  constructor(private readonly onGathered: () => void) {}

  onAdded(): void {
    this.hasGrown = true;
    if (!this.isScheduled) this.afterRound();
  }

  private readonly afterRound = (): void => {
    this.isScheduled = this.hasGrown;
    this.hasGrown = false;
    if (this.isScheduled) void RESOLVED.then(this.afterRound);
    else this.onGathered();
  };
}
