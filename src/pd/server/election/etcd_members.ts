/**
 * Which member of etcd gets a transaction. A member may be frozen or cut off, and one that is well loses
 * what it has passed on to a dead leader; neither says so. A short time-out would fail on a slow link. So a
 * transaction that is late stays under way, all members are probed, and the first that answers gets a copy.
 */
import { setMaxListeners } from "node:events";
import { status } from "@grpc/grpc-js";
import { err, type Result } from "../../../base/index.js";
import { sleep, startTimer, type Timer } from "../../../base/timers/index.js";
import { type etcdserverpb, toBigInt } from "../../../format/pb/index.js";
import type { CallFailure } from "../../../pd_client/index.js";

type TxnReply = Result<etcdserverpb.TxnResponse, CallFailure>;

/** A watch lasts until `signal` fires, or until it breaks, which is not reported. */
export interface EtcdWatch {
  readonly ranges: readonly { readonly key: Uint8Array; readonly rangeEnd: Uint8Array }[];
  readonly onResponse: (response: etcdserverpb.WatchResponse) => void;
  readonly signal: AbortSignal;
}

/** The way to the members, and the time that passes on it. */
export interface EtcdWire {
  send(member: number, request: etcdserverpb.ITxnRequest, timeoutMs: number, signal: AbortSignal): Promise<TxnReply>;
  watch(member: number, watch: EtcdWatch): void;
  monotonicMs(): number;
  startDeadline(callback: () => void, delayMs: number): Timer;
}

/** A transaction is late after twice the usual time, and no sooner than this. */
const LATE_MIN_MS = 100;
const RETRY_MS = 20;
/** A patient transaction waits for so many time-outs. */
const PATIENT_TIMEOUTS = 4;
const ELECTS = /leader changed|no leader/;
const SILENCES: readonly status[] = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.CANCELLED];

/** Whether a failure says that a member is away, not that it refuses. */
export function isSilence(failure: CallFailure): boolean {
  return SILENCES.includes(failure.status);
}

function etcdIdOf({ header }: etcdserverpb.TxnResponse): bigint {
  return toBigInt(header?.clusterId ?? 0);
}

interface Outcome {
  readonly member: number;
  readonly reply: TxnReply;
}

/** One transaction with its copies. */
interface PendingTxn {
  readonly request: etcdserverpb.ITxnRequest;
  /** The longest that the outcome can take. */
  readonly timeoutMs: number;
  /** Fires when the outcome is known. */
  readonly signal: AbortSignal;
  readonly end: (outcome: Outcome) => void;
}

export class EtcdMembers {
  private current = 0;
  /** How long the last two answers took. The shorter counts, since one may have waited for an election. */
  private tookMs: readonly [number, number] = [0, 0];
  /** Whether the etcd with this id may get copies: a member that lost its data may have bootstrapped another. */
  private isRightEtcd = (_id: bigint): boolean => true;

  /** `probe` is a small read that needs a majority. */
  constructor(
    private readonly count: number,
    private readonly probe: etcdserverpb.ITxnRequest,
    private readonly wire: EtcdWire,
  ) {}

  /**
   * Returns the first answer. etcd may get `request` several times, also after that answer. `isPatient` says at
   * each time-out whether to wait for another.
   */
  ask(request: etcdserverpb.ITxnRequest, timeoutMs: number, isPatient?: () => boolean): Promise<Outcome> {
    return new Promise((resolve, reject) => {
      const over = new AbortController();
      const { signal } = over;
      setMaxListeners(0, signal);
      const end = (outcome: Outcome): void => {
        if (signal.aborted) return;
        deadline.stop();
        // A reason spares the stack trace of the default one.
        over.abort(outcome);
        this.learn(outcome);
        resolve(outcome);
      };
      let waits = 1;
      const onTimeout = (): void => {
        if (waits < PATIENT_TIMEOUTS && isPatient?.() === true) {
          waits++;
          deadline = this.wire.startDeadline(onTimeout, timeoutMs);
          return;
        }
        const message = `no answer within ${Math.round(waits * timeoutMs)} ms`;
        end({ member: this.current, reply: err({ status: status.DEADLINE_EXCEEDED, message }) });
      };
      let deadline = this.wire.startDeadline(onTimeout, timeoutMs);
      this.pursue({ request, timeoutMs: PATIENT_TIMEOUTS * timeoutMs, signal, end }).catch(reject);
    });
  }

  /** Watches on all members, so that a silent one delays nothing. Each reports the same changes. */
  watch(watch: EtcdWatch): void {
    for (let member = 0; member < this.count; member++) this.wire.watch(member, watch);
  }

  /** Turns away from the etcd that has answered last. */
  moveOn(): void {
    const isLeft = this.isRightEtcd;
    this.isRightEtcd = (id) => !isLeft(id);
    this.current = (this.current + 1) % this.count;
  }

  private learn({ member, reply }: Outcome): void {
    if (reply.ok) {
      const answering = etcdIdOf(reply.value);
      this.isRightEtcd = (id) => id === answering;
    } else if (member === this.current) this.current = (member + 1) % this.count;
  }

  /** The wait doubles with each copy, because the transaction may only be large, or etcd busy. */
  private async pursue(pending: PendingTxn): Promise<void> {
    const { end, signal } = pending;
    for (let lateMs = Math.max(LATE_MIN_MS, 2 * Math.min(...this.tookMs)); ; lateMs *= 2) {
      const attempt = this.attempt(this.current, pending);
      await new Promise<void>((resolve, reject) => {
        const timer = startTimer(resolve, lateMs);
        attempt.finally(() => timer.stop()).then(() => resolve(), reject);
      });
      if (signal.aborted) return;
      const member = await this.firstToAnswer(pending);
      if (signal.aborted) return;
      if (member === undefined) return end(await attempt);
      this.current = member;
    }
  }

  private async attempt(member: number, pending: PendingTxn): Promise<Outcome> {
    const sentMs = this.wire.monotonicMs();
    const reply = await this.wire.send(member, pending.request, pending.timeoutMs, pending.signal);
    if (reply.ok) this.tookMs = [this.tookMs[1], this.wire.monotonicMs() - sentMs];
    if (reply.ok || !isSilence(reply.error)) pending.end({ member, reply });
    else if (!pending.signal.aborted) await sleep(RETRY_MS);
    return { member, reply };
  }

  /** Returns undefined once all have failed. A member keeps a probe while it waits for a leader. */
  private firstToAnswer({ signal, timeoutMs }: PendingTxn): Promise<number | undefined> {
    return new Promise((resolve, reject) => {
      const probes = Array.from({ length: this.count }, async (_, member) => {
        while (!signal.aborted) {
          const reply = await this.wire.send(member, this.probe, timeoutMs, signal);
          if (reply.ok && this.isRightEtcd(etcdIdOf(reply.value))) resolve(member);
          if (reply.ok || !ELECTS.test(reply.error.message)) return;
          await sleep(RETRY_MS);
        }
      });
      Promise.all(probes).then(() => resolve(undefined), reject);
    });
  }
}
