/**
 * Fair queues for sets of keys. A ticket gets all its keys at once, when nobody holds one of them and no older ticket
 * waits for one. Ages are a total order, so tickets never wait in a circle, and none starves. Pure.
 * Source: the lock table of CockroachDB's concurrency manager.
 */
import { assert, lowerBound } from "../../../base/index.js";

export interface Ticket {
  /** Distinct. */
  readonly names: readonly string[];
  /** A smaller one is older. */
  readonly id: bigint;
}

/** Invariant: it has a holder or a waiter. */
interface Queue<T> {
  holder: T | undefined;
  /** Oldest first. */
  readonly waiting: T[];
}

export class KeyQueues<T extends Ticket> {
  private readonly queues = new Map<string, Queue<T>>();

  /** The number of keys that are held or waited for. */
  get size(): number {
    return this.queues.size;
  }

  has(name: string): boolean {
    return this.queues.has(name);
  }

  holderOf(name: string): T | undefined {
    return this.queues.get(name)?.holder;
  }

  oldestWaiterOf(name: string): T | undefined {
    return this.queues.get(name)?.waiting[0];
  }

  /** Returns whether the ticket holds its keys at once. */
  enter(ticket: T): boolean {
    for (const name of ticket.names) {
      const queue = this.queues.get(name) ?? { holder: undefined, waiting: [] };
      this.queues.set(name, queue);
      queue.waiting.splice(
        lowerBound(queue.waiting, ({ id }) => id <= ticket.id),
        0,
        ticket,
      );
    }
    return this.tryGrant(ticket);
  }

  /** Removes a ticket that holds or waits. Returns those that hold their keys from here on. */
  leave(ticket: T): T[] {
    const heads = new Set<T>();
    for (const name of ticket.names) {
      const queue = this.queueOf(name);
      if (queue.holder === ticket) queue.holder = undefined;
      else
        assert(
          queue.waiting.splice(queue.waiting.indexOf(ticket), 1)[0] === ticket,
          "a ticket leaves once",
        );
      const [head] = queue.waiting;
      if (head !== undefined) heads.add(head);
      else if (queue.holder === undefined) this.queues.delete(name);
    }
    return [...heads].filter((head) => this.tryGrant(head));
  }

  private tryGrant(ticket: T): boolean {
    const queues = ticket.names.map((name) => this.queueOf(name));
    if (!queues.every(({ holder, waiting }) => holder === undefined && waiting[0] === ticket))
      return false;
    for (const queue of queues) queue.holder = queue.waiting.shift();
    return true;
  }

  private queueOf(name: string): Queue<T> {
    const queue = this.queues.get(name);
    assert(queue !== undefined, "each key of a ticket has a queue");
    return queue;
  }
}
