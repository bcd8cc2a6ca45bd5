/**
 * A batch system: router, ready queues, a poller for each lane, and the runner that calls rounds.
 * The runner is injected: `immediateRunner` in a process, the simulator's own in test/sim.
 */
import { assert, type Clock } from "../../base/index.js";
import { atTurnEnd } from "../../base/timers/index.js";
import { type BatchConfig, checkBatchConfig } from "./config.js";
import type { Fsm } from "./fsm.js";
import type { BatchMetrics } from "./metrics.js";
import { Poller, type PollHandler } from "./poller.js";
import { type DropHandler, Router } from "./router.js";
import { FsmScheduler } from "./scheduler.js";

/** Calls back later, from the event loop, never from inside `defer`. */
export interface Runner {
  defer(callback: () => void): void;
}

/** Runs rounds at the end of a turn of Node's event loop. */
export const immediateRunner: Runner = { defer: atTurnEnd };

/** Dependencies of a batch system. */
export interface BatchSystemParts<N extends Fsm, M, C extends Fsm, K> {
  readonly control: C;
  /** One handler for each lane, as their gathered writes must not mix. */
  readonly normal: PollHandler<N, M, C, K>;
  readonly low: PollHandler<N, M, C, K>;
  readonly drops: DropHandler<N, M, C, K>;
  readonly clock: Clock;
  readonly runner: Runner;
  readonly metrics: BatchMetrics;
}

/** Rounds that shutdown grants FSMs to drain; a guess: any queue at its bound needs 10. */
const DRAIN_ROUNDS_MAX = 64;

/** A: addresses. N, M: normal FSMs and messages. C, K: the control FSM and its messages. */
export class BatchSystem<A, N extends Fsm, M, C extends Fsm, K> {
  readonly router: Router<A, N, M, C, K>;
  private readonly config: BatchConfig;
  private readonly normal: Poller<N, M, C, K>;
  private readonly low: Poller<N, M, C, K>;
  private readonly runner: Runner;
  /** Whether the runner has a callback of ours. */
  private armed = false;
  private running = false;
  private stopped = false;
  /** Position in the cycle of poolSize normal and lowPriorityPoolSize low rounds. */
  private cycle = 0;

  constructor(config: BatchConfig, parts: BatchSystemParts<N, M, C, K>) {
    checkBatchConfig(config);
    this.config = config;
    this.runner = parts.runner;
    const { clock, drops, control, metrics } = parts;
    const scheduler = new FsmScheduler<N, M, C, K>(clock, (priority) => {
      this[priority].hasWork = true;
      this.arm();
    });
    this.router = new Router(control, config.notifyCapacity, { scheduler, drops, metrics });
    const common = { scheduler, clock, metrics };
    this.normal = new Poller("normal", config, { ...common, handler: parts.normal });
    this.low = new Poller("low", config, { ...common, handler: parts.low });
  }

  /** Whether a round would find something to do. */
  get hasWork(): boolean {
    return this.normal.hasWork || this.low.hasWork;
  }

  /** Runs one round of the next lane; returns whether there was anything to do. */
  poll(): boolean {
    assert(!this.running, "rounds of a batch system do not nest, and none follows one that threw");
    const lane = this.lane();
    if (!lane.hasWork) return false;
    this.running = true;
    lane.poll();
    this.running = false;
    return true;
  }

  /**
   * Closes everything and drains: FSMs that are ready get what was accepted, in at most 64 rounds;
   * what they leave is handed to `drops`. Not inside a round. Sends fail from here on.
   */
  shutdown(): void {
    assert(!this.running, "shutdown is not called inside a round");
    this.stopped = true;
    this.router.closeAll();
    for (let rounds = 0; rounds < DRAIN_ROUNDS_MAX && this.hasWork; rounds++) this.poll();
    this.normal.abandon();
    this.low.abandon();
  }

  private lane(): Poller<N, M, C, K> {
    if (!this.low.hasWork) return this.normal;
    if (!this.normal.hasWork) return this.low;
    const { poolSize, lowPriorityPoolSize } = this.config;
    const place = this.cycle;
    this.cycle = (place + 1) % (poolSize + lowPriorityPoolSize);
    return place < poolSize ? this.normal : this.low;
  }

  private arm(): void {
    if (this.armed || this.stopped) return;
    this.armed = true;
    this.runner.defer(this.onTurn);
  }

  private readonly onTurn = (): void => {
    this.armed = false;
    if (!this.stopped && this.poll() && this.hasWork) this.arm();
  };
}
