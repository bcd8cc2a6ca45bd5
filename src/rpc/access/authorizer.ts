/**
 * Decides about one request of a client with limited rights. Most are allowed or refused by their need.
 * A few, which every client must be able to send, could do more than their sender may: those go on in a
 * narrower form.
 */
import { err, ok, type Result, utf8 } from "../../base/index.js";
import { composeTs } from "../../format/codec/index.js";
import { fromBigInt, type kvrpcpb, type pdpb, toBigInt } from "../../format/pb/index.js";
import { clientBarrierId } from "../../format/region/index.js";
import { needOf } from "./needs.js";
import { type AccessRules, type Need, type Subject, single } from "./rules.js";

/** What the interceptor of a store can ask it. */
export interface StoreFacts {
  /** Milliseconds since the Unix epoch: by the store's clock, or by PD's timestamps if these are ahead. */
  nowMs(): number;
  /**
   * Returns some of the keys that a transaction has locked in the region of `context` and that are
   * `wanted`; none if the region cannot be read at the moment.
   */
  lockedKeys(
    context: kvrpcpb.Context | null,
    startTs: bigint,
    wanted: (key: Uint8Array) => boolean,
  ): Promise<Uint8Array[]>;
}

/** The request that the service gets, or why it gets none. */
export type AccessDecision = Result<object, string>;

/** A client that has gone holds GC back no longer than this. */
const BARRIER_TTL_MAX_SECONDS = 86_400n;

type Resolving = kvrpcpb.ResolveLockRequest | kvrpcpb.PessimisticRollbackRequest;

export class Authorizer {
  constructor(
    private readonly rules: AccessRules,
    private readonly subject: Subject,
    private readonly store: StoreFacts | undefined,
  ) {}

  /** Returns a promise only where the store has to be asked. Narrows `request` in place. */
  authorize(service: string, method: string, request: object): AccessDecision | Promise<AccessDecision> {
    const refusal = this.refusal(needOf(service, method, request));
    if (refusal !== undefined) {
      const isResolving = method === "KvResolveLock" || method === "KVPessimisticRollback";
      return (isResolving && this.ownLocksOnly(request as Resolving)) || err(refusal);
    }
    if (method === "KvCheckTxnStatus") return ok(this.expiredPrimaryOnly(request as kvrpcpb.CheckTxnStatusRequest));
    if (method === "UpdateServiceGCSafePoint")
      return this.ownBarrierOnly(request as pdpb.UpdateServiceGCSafePointRequest);
    return ok(request);
  }

  /** Returns why this client may not do what needs `need`; undefined if it may. */
  refusal(need: Need): string | undefined {
    return this.rules.refusal(this.subject, need);
  }

  private mayWrite(key: Uint8Array): boolean {
    return this.rules.may(this.subject, { right: "write", keys: [single(key)] });
  }

  /**
   * The request says what time it is and which key is the primary. A reader is not believed in either:
   * it could roll back a living transaction, or a secondary of one that is committed.
   */
  private expiredPrimaryOnly(request: kvrpcpb.CheckTxnStatusRequest): object {
    if (this.store === undefined || this.mayWrite(request.primaryKey)) return request;
    const nowTs = composeTs(BigInt(Math.floor(this.store.nowMs())), 0n);
    const given = toBigInt(request.currentTs);
    const currentTs = fromBigInt(given < nowTs ? given : nowTs);
    return Object.assign(request, { currentTs, verifyIsPrimary: true });
  }

  private ownBarrierOnly(request: pdpb.UpdateServiceGCSafePointRequest): AccessDecision {
    if (toBigInt(request.TTL) > BARRIER_TTL_MAX_SECONDS) {
      return err(
        `permission denied: without the right "admin" for all keys, a GC barrier lasts at most ` +
          `${BARRIER_TTL_MAX_SECONDS} s; set a shorter one and renew it`,
      );
    }
    const given = Buffer.from(request.serviceId).toString();
    const serviceId = utf8(clientBarrierId(given, this.rules.nameOf(this.subject)));
    return ok(Object.assign(request, { serviceId }));
  }

  /**
   * Clients end a large transaction with one request for all its locks in a region. It is narrowed to
   * those that the sender may write; a client that meets a further lock asks again. Returns undefined
   * for any other request, and for a sender who may write nothing.
   */
  private ownLocksOnly(request: Resolving): Promise<AccessDecision> | undefined {
    const { rules, store, subject } = this;
    const startTs = toBigInt(request.startVersion);
    if (store === undefined || request.keys.length > 0 || startTs === 0n) return undefined;
    if (!rules.mayWriteSome(subject)) return undefined;
    // Without keys, the request goes on for no transaction: its region is still checked.
    const forNone = { startVersion: 0, txnInfos: [] };
    return store
      .lockedKeys(request.context, startTs, (key) => this.mayWrite(key))
      .then((keys) => ok(Object.assign(request, keys.length === 0 ? forNone : { keys })));
  }
}
