/**
 * v3lockpb.Lock and v3electionpb.Election. Calls that wait in the queue end when the client gives up.
 * Source: etcd server/etcdserver/api/v3lock/lock.go, v3election/election.go.
 */
import {
  type ServerUnaryCall,
  type ServerWritableStream,
  type ServiceError,
  type sendUnaryData,
  status,
} from "@grpc/grpc-js";
import {
  type etcdserverpb,
  fromSignedBigInt,
  toBigInt,
  type v3electionpb,
  type v3lockpb,
} from "../../../format/pb/index.js";
import { type EtcdEntry, pairOf } from "../../storage/index.js";
import { statusError } from "../grpc/header.js";
import { failureOf } from "../grpc/unary.js";
import type { KvWriter } from "../kv_writer.js";
import type { LockQueue } from "./lock_queue.js";
import { REFUSAL } from "./refusals.js";
import { checkKey } from "./request_checks.js";

export interface LockServiceDeps {
  readonly header: () => etcdserverpb.IResponseHeader;
  readonly kvWriter: KvWriter;
  readonly lockQueue: LockQueue;
}

/**
 * Serves a method whose function gets a signal that aborts when the client gives up. The answer leaves
 * when everything that it may show is on disk.
 */
function waiting<Req, Res>(
  kvWriter: KvWriter,
  serve: (request: Req, signal: AbortSignal) => Res | Promise<Res>,
): (call: ServerUnaryCall<Req, Res>, respond: sendUnaryData<Res>) => void {
  return (call, respond) => {
    const aborter = new AbortController();
    call.on("cancelled", () => aborter.abort());
    const answer = async (): Promise<Res> => {
      const response = await serve(call.request, aborter.signal);
      await kvWriter.settled();
      return response;
    };
    answer().then(
      (response) => respond(null, response),
      // Assertions: the caller gets INTERNAL, with the message.
      (error: unknown) => respond(refusalOf(error)),
    );
  };
}

/** etcd serves these methods as a client of itself, which loses the statuses of refusals. */
function refusalOf(error: unknown): ServiceError {
  const { code, details } = failureOf(error);
  const isKept = code === status.CANCELLED || code === status.INTERNAL;
  return statusError(isKept ? code : status.UNKNOWN, details);
}

export function lockService({ header, kvWriter, lockQueue }: LockServiceDeps) {
  return {
    Lock: waiting<v3lockpb.LockRequest, v3lockpb.ILockResponse>(kvWriter, async ({ lease, name }, signal) => {
      const { key } = await lockQueue.take(name, toBigInt(lease), undefined, signal);
      return { header: header(), key };
    }),
    Unlock: waiting<v3lockpb.UnlockRequest, v3lockpb.IUnlockResponse>(kvWriter, ({ key }) => {
      checkKey({ key });
      lockQueue.remove(key);
      return { header: header() };
    }),
  };
}

/** Returns the key of a leader; a request without one cannot be served. */
function leaderOf(leader: v3electionpb.LeaderKey | null): v3electionpb.LeaderKey {
  if (leader === null) throw REFUSAL.noLeaderKey();
  return leader;
}

export function electionService({ header, kvWriter, lockQueue }: LockServiceDeps) {
  const answerOf = (entry: EtcdEntry): v3electionpb.ILeaderResponse => ({
    header: header(),
    kv: pairOf(entry),
  });
  return {
    Campaign: waiting<v3electionpb.CampaignRequest, v3electionpb.ICampaignResponse>(
      kvWriter,
      async ({ lease, name, value }, signal) => {
        const taking = lockQueue.take(name, toBigInt(lease), value, signal);
        // As in etcd, it shows when the candidate asked, not when it was elected.
        const asked = header();
        const taken = await taking;
        const { createRevision, key } = taken;
        const rev = fromSignedBigInt(createRevision);
        const leader = { name, key, rev, lease: fromSignedBigInt(taken.lease) };
        return { header: asked, leader };
      },
    ),
    Proclaim: waiting<v3electionpb.ProclaimRequest, v3electionpb.IProclaimResponse>(kvWriter, ({ leader, value }) => {
      const { key, rev } = leaderOf(leader);
      if (!lockQueue.change(key, toBigInt(rev), value)) throw REFUSAL.notLeader();
      return { header: header() };
    }),
    Leader: waiting<v3electionpb.LeaderRequest, v3electionpb.ILeaderResponse>(kvWriter, ({ name }) => {
      const holder = lockQueue.holder(name);
      if (holder === undefined) throw REFUSAL.noLeader();
      return answerOf(holder);
    }),
    Resign: waiting<v3electionpb.ResignRequest, v3electionpb.IResignResponse>(kvWriter, ({ leader }) => {
      const { key, rev } = leaderOf(leader);
      lockQueue.remove(key, toBigInt(rev));
      return { header: header() };
    }),
    /** Sends each leader, and each value that it proclaims. */
    Observe: (call: ServerWritableStream<v3electionpb.LeaderRequest, v3electionpb.ILeaderResponse>): void => {
      const aborter = new AbortController();
      const { signal } = aborter;
      call.on("cancelled", () => aborter.abort());
      const sendLeader = (entry: EtcdEntry): Promise<void> =>
        new Promise((resolve) => {
          const done = (): void => {
            signal.removeEventListener("abort", done);
            resolve();
          };
          signal.addEventListener("abort", done);
          call.write(answerOf(entry), done);
        });
      lockQueue
        .observe(call.request.name, sendLeader, signal)
        // Assertions: the caller gets INTERNAL, with the message.
        .catch((error: unknown) => call.emit("error", failureOf(error)));
    },
  };
}
