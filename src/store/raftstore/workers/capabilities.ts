/**
 * Tells a store's writers whether the other members understand what they are about to write
 * (base/capabilities.ts). The store asks PD at intervals, and before the first use of a lasting
 * capability. Until there is an answer, nothing is allowed. Under TiKV's PD, the port works the answer out.
 *
 * Only the beginning of something is held back. What is under way, such as a merge that a leader of
 * another version has prepared, is always finished.
 */

import {
  CAPABILITIES,
  type Capability,
  errorMessage,
  heldBackText,
  OWN_CAPABILITIES,
  olderStoreIds,
  rethrowAssertion,
  type Timers,
} from "../../../base/index.js";
import type { CapabilityState, PdFailure, PdReply } from "../../../format/region/index.js";
import type { StoreMarks } from "../shared/marks.js";
import type { SchedulePort } from "../types/pd_port.js";

export interface StoreCapabilityDeps {
  readonly pd: Pick<SchedulePort, "agreeOnCapabilities">;
  readonly timers: Timers;
  readonly marks: Pick<StoreMarks, "hasUsed" | "noteUse" | "rawLostTs" | "noteRawLoss">;
  /** Registers the store with PD again. */
  register(): Promise<void>;
  /** See StoreDeps. */
  readonly onInUse?: ((capability: Capability) => void) | undefined;
}

/** Why a capability cannot be used. `isPassing`: a retry may succeed without any upgrade. */
export interface HeldBack {
  readonly message: string;
  readonly isPassing: boolean;
}

export class StoreCapabilities {
  /** PD's last answer. */
  private states: readonly CapabilityState[] = [];
  /** Why the last question got no answer, if it got none. */
  private failure: PdFailure | undefined = { kind: "unavailable", message: "no answer yet" };
  /** The questions under way, one for each capability at most. */
  private readonly asking = new Map<Capability, Promise<unknown>>();
  private cancelPause = (): void => {};
  private isStopped = false;
  private hasAnswer = false;
  /** Whether there were unlogged writes of which PD has no notice. The next question tells of them. */
  hasUnnoticed = false;

  constructor(
    private readonly options: { readonly storeId: number; readonly intervalMs: number },
    private readonly deps: StoreCapabilityDeps,
  ) {}

  /** Asks PD now and then at intervals, until `stop`. */
  start(): void {
    if (this.deps.pd.agreeOnCapabilities === undefined) return;
    void this.ask([]).then(() => {
      if (this.isStopped) return;
      this.cancelPause = this.deps.timers.after(this.options.intervalMs, () => this.start(), "poll");
    });
  }

  stop(): void {
    this.isStopped = true;
    this.cancelPause();
  }

  /** Whether the capability may be used now. A lasting one needs `acquire` before its first use. */
  allows(capability: Capability): boolean {
    if (this.deps.pd.agreeOnCapabilities === undefined) return true;
    const state = this.stateOf(capability);
    if (state === undefined) return false;
    // Every store understood it at its first use, also one that a rebuilt PD has not heard from.
    if (state.isInUse) return olderStoreIds(state).length === 0;
    return state.lackingStoreIds.length === 0 && !CAPABILITIES[capability].isLasting;
  }

  /** Returns why the capability may not be used now, or undefined. */
  heldBack(capability: Capability): HeldBack | undefined {
    if (this.allows(capability)) return undefined;
    const { failure } = this;
    const state = this.stateOf(capability);
    if (state !== undefined && state.lackingStoreIds.length > 0) {
      return {
        message: heldBackText(capability, state),
        isPassing: olderStoreIds(state).length === 0,
      };
    }
    if (failure?.kind === "unavailable") {
      return { message: `${capability} needs PD's consent: ${failure.message}`, isPassing: true };
    }
    if (state !== undefined) {
      return { message: `${capability} needs PD's consent`, isPassing: true };
    }
    const answer = failure === undefined ? "" : ` (${failure.message})`;
    const message = `${capability} is off because PD does not know it${answer}: use Rutile's PD, or upgrade PD`;
    return { message, isPassing: false };
  }

  /** Asks PD to take a lasting capability into use. Returns why it may still not be used, or undefined. */
  async acquire(capability: Capability): Promise<HeldBack | undefined> {
    if (this.allows(capability)) return undefined;
    const asked = this.asking.get(capability) ?? this.ask([capability]).finally(() => this.asking.delete(capability));
    this.asking.set(capability, asked);
    await asked;
    return this.heldBack(capability);
  }

  /**
   * Asks PD whether any member has used a capability. Resolves with undefined if PD cannot tell.
   * The question can announce `rawLossTs`; see SchedulePort.
   */
  async isInUse(capability: Capability, rawLossTs?: bigint): Promise<boolean | undefined> {
    if (this.deps.pd.agreeOnCapabilities === undefined) return false;
    const isKnownUsed = (): boolean => this.stateOf(capability)?.isInUse === true;
    if (isKnownUsed()) return true;
    // Only the answer to this very question shows that PD has noted `rawLossTs`.
    const isCertain = await this.ask([], rawLossTs);
    if (isKnownUsed()) return true;
    return isCertain && this.failure?.kind !== "unavailable" ? false : undefined;
  }

  /** See CapabilityState. It is final once this store knows that "raw-feed" is in use. */
  get rawLostTs(): bigint {
    return this.deps.marks.rawLostTs;
  }

  /** Whether a continuous backup may run, which must hear of unlogged writes before they are made. */
  get owesNotices(): boolean {
    if (this.deps.pd.agreeOnCapabilities === undefined) return false;
    return !this.hasAnswer || this.stateOf("backup-notices")?.isDemanded === true;
  }

  /** Tells PD that unlogged writes may follow for `ms`. Resolves to whether PD has answered. */
  async giveNotice(ms: number): Promise<boolean> {
    return (await this.exchange([], undefined, ms))?.ok === true || !this.owesNotices;
  }

  private stateOf(capability: Capability): CapabilityState | undefined {
    return this.states.find(({ name }) => name === capability);
  }

  /** Returns whether the store has noted a first use. If not, it tries again with PD's next answer. */
  private noteUse(name: string): boolean {
    const capability = OWN_CAPABILITIES.find((own) => own === name);
    try {
      if (capability !== undefined) this.deps.onInUse?.(capability);
      this.deps.marks.noteUse(name);
      return true;
    } catch (error) {
      rethrowAssertion(error);
      const message = `this store cannot record it in its data directory: ${errorMessage(error)}`;
      this.failure = { kind: "unavailable", message };
      return false;
    }
  }

  /** Resolves to false if PD is unavailable or uncertain. */
  private async ask(wanted: readonly Capability[], rawLossTs?: bigint): Promise<boolean> {
    const reply = await this.exchange(wanted, rawLossTs);
    if (reply === undefined) return false;
    if (!reply.ok) return reply.error.kind !== "unavailable";
    return !reply.value.some(({ isUncertain }) => isUncertain);
  }

  private async exchange(
    wanted: readonly Capability[],
    rawLossTs?: bigint,
    unloggedMs = Number(this.hasUnnoticed),
  ): Promise<PdReply<readonly CapabilityState[]> | undefined> {
    // A PD that was rebuilt, or put back from a copy, learns again what the cluster has used.
    const used = OWN_CAPABILITIES.filter((name) => this.deps.marks.hasUsed(name));
    this.hasUnnoticed = false;
    const reply = await this.deps.pd.agreeOnCapabilities?.([...used, ...wanted], rawLossTs, unloggedMs);
    if (reply === undefined || this.isStopped) return undefined;
    this.failure = reply.ok ? undefined : reply.error;
    this.hasAnswer ||= this.failure?.kind !== "unavailable";
    this.hasUnnoticed ||= !reply.ok && unloggedMs > 0;
    if (!reply.ok) return reply;
    for (const { rawLostTs = 0n } of reply.value) this.deps.marks.noteRawLoss(rawLostTs);
    // A use is never taken back, whichever answer comes last.
    this.states = reply.value.map((state) => {
      const wasInUse = this.states.some(({ isInUse, name }) => isInUse && name === state.name);
      const isUsed = state.isInUse || this.deps.marks.hasUsed(state.name);
      return { ...state, isInUse: wasInUse || (isUsed && this.noteUse(state.name)) };
    });
    // Such a PD may also hold a record of this store from before its upgrade.
    const isMisjudged = OWN_CAPABILITIES.some((name) =>
      this.stateOf(name)?.lackingStoreIds.includes(this.options.storeId),
    );
    if (isMisjudged) await this.deps.register();
    return reply;
  }
}
