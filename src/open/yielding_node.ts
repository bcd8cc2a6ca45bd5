/**
 * A node that stops when a program asks for its directory. `rutile ctl` and shared read-only clients run such a node.
 */
import { rethrowAssertion, TikvError } from "../base/index.js";
import type { Lease } from "./thread.js";

/** How long the node stays stopped after a program has asked for the directory. */
const MAKE_WAY_MS = 3000;

export class YieldingNode {
  private node: Promise<Lease> | undefined;
  private makesWayUntilMs = 0;

  constructor(
    private readonly dir: string,
    private readonly start: (makeWay: () => void) => Promise<Lease>,
  ) {}

  get isRunning(): boolean {
    return this.node !== undefined;
  }

  get hasMadeWay(): boolean {
    return this.makesWayUntilMs > 0;
  }

  /**
   * Returns the node's lease, and starts the node if necessary. Throws Locked while the directory is left to a program.
   */
  lease(): Promise<Lease> {
    if (performance.now() < this.makesWayUntilMs) throw this.givenUp();
    this.node ??= this.start(() => void this.makeWay()).catch((error: unknown) => {
      this.node = undefined;
      throw error;
    });
    return this.node;
  }

  async stop(): Promise<void> {
    await (await this.node?.catch(rethrowAssertion))?.release();
    this.node = undefined;
  }

  givenUp(): TikvError {
    return new TikvError("RUTILE:Engine:Locked", `${this.dir} is left to a program`);
  }

  private async makeWay(): Promise<void> {
    this.makesWayUntilMs = Number.POSITIVE_INFINITY;
    await this.stop();
    this.makesWayUntilMs = performance.now() + MAKE_WAY_MS;
  }
}
