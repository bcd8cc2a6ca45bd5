/** The commits that have begun, which a client lets end before it closes. */
import { ClientError } from "../../errors.js";
import type { ClientTime } from "../../ports.js";

export class RunningCommits {
  #count = 0;
  #isClosed = false;
  readonly #none = new AbortController();

  /** Throws Closed: a commit that began now could be cut off, and its outcome be unknown. */
  begin(): void {
    if (this.#isClosed) throw new ClientError("RUTILE:Client:Closed", "the client was closed");
    this.#count++;
  }

  end(): void {
    if (--this.#count === 0 && this.#isClosed) this.#none.abort();
  }

  /** Refuses further commits, and waits for the others, at most `ms`. */
  async close(ms: number, time: ClientTime): Promise<void> {
    this.#isClosed = true;
    if (this.#count > 0) await time.sleep(ms, [this.#none.signal]);
  }
}
