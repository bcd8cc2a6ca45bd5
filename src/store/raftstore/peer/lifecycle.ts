/** How a peer stops serving: it is destroyed, or an unsafe recovery freezes and replaces it. Pure. */
import type { Region } from "../../../format/region/index.js";
import type { RaftMessage } from "../wire/message.js";

/** A peer is active, then perhaps marked for removal, then being destroyed. It never goes back. */
export class Lifecycle {
  private _isActive = true;
  private _isMarked = false;
  private _redeliver: RaftMessage | undefined;

  /** False once the peer ignores messages and waits for its delegate to stop. */
  get isActive(): boolean {
    return this._isActive;
  }

  /** Whether the peer must be destroyed once its delegate has caught up. */
  get isMarked(): boolean {
    return this._isMarked;
  }

  /** A message for the peer's successor, which is delivered again after the destruction. */
  get redeliver(): RaftMessage | undefined {
    return this._redeliver;
  }

  markForRemoval(redeliver?: RaftMessage): void {
    this._isMarked = true;
    this._redeliver = redeliver ?? this._redeliver;
  }

  stop(): void {
    this._isActive = false;
  }
}

/** What an unsafe recovery has ordered of a peer (recovery/orders.ts). */
export class RecoveryState {
  private _isFrozen = false;
  private _heirs: readonly Region[] | undefined;
  private ordersInMailbox = 0;

  /** A frozen peer takes no ticks, commands or messages of other peers. */
  get isFrozen(): boolean {
    return this._isFrozen;
  }

  /** New regions that keep this peer's data when it is destroyed. */
  get heirs(): readonly Region[] | undefined {
    return this._heirs;
  }

  /** Whether an order waits in the mailbox. */
  get hasOrders(): boolean {
    return this.ordersInMailbox > 0;
  }

  onOrderSent(): void {
    this.ordersInMailbox++;
  }

  onOrderReceived(): void {
    this.ordersInMailbox--;
  }

  freeze(): void {
    this._isFrozen = true;
  }

  replaceBy(heirs: readonly Region[]): void {
    this._heirs = heirs;
  }
}
