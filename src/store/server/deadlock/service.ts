/**
 * deadlock.Deadlock: receives the edges of other stores on Detect streams while this store leads
 * detection. Not here: the graph (txn/lock_manager), the connection to another leader (client.ts).
 * Source: tikv src/server/lock_manager/deadlock.rs.
 */
import {
  type ServerDuplexStream,
  type ServerUnaryCall,
  type sendUnaryData,
  status,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import type { deadlock } from "../../../format/pb/index.js";
import type { TxnStorage } from "../../storage/index.js";
import { invalidArgument, SERVER_DRAINING } from "../grpc_status.js";
import { foundToProto, requestOf, waitForEntryToProto } from "./messages.js";

type DetectCall = ServerDuplexStream<deadlock.DeadlockRequest, deadlock.IDeadlockResponse>;

const NOT_LEADER = {
  code: status.FAILED_PRECONDITION,
  details: "I'm not the leader of deadlock detector",
};

/** Unread answers above which a store's stream is ended; the store connects again. */
const UNREAD_MAX = 1024;

/** Returns all waits for locks of this store, with the milliseconds so far. */
export function lockWaitsToProto(storage: TxnStorage): deadlock.IWaitForEntry[] {
  return storage.lockWaits().map((wait) => ({
    ...waitForEntryToProto(wait),
    waitTime: Math.trunc(wait.waitMs),
  }));
}

export class DeadlockService {
  private readonly streams = new Set<DetectCall>();

  constructor(private readonly storage: TxnStorage) {}

  /** Returns grpc-js handlers by method name. */
  handlers(): UntypedServiceImplementation {
    const GetWaitForEntries = (
      _: ServerUnaryCall<deadlock.WaitForEntriesRequest, deadlock.IWaitForEntriesResponse>,
      respond: sendUnaryData<deadlock.IWaitForEntriesResponse>,
    ): void => respond(null, { entries: lockWaitsToProto(this.storage) });
    return { GetWaitForEntries, Detect: (call: DetectCall) => this.detect(call) };
  }

  /** Ends all streams. */
  stop(): void {
    for (const call of this.streams) call.emit("error", SERVER_DRAINING);
    this.streams.clear();
  }

  private detect(call: DetectCall): void {
    this.streams.add(call);
    const fail = (reason: object): void => {
      if (this.streams.delete(call)) call.emit("error", reason);
    };
    call.on("data", (message: deadlock.DeadlockRequest) => {
      if (!this.streams.has(call)) return;
      const request = requestOf(message);
      if (request === undefined) {
        fail(invalidArgument(`unknown deadlock request type ${message.tp}`));
        return;
      }
      const served = this.storage.detect(request);
      if (!served.ok) fail(NOT_LEADER);
      else if (served.value !== undefined) {
        if (call.writableLength >= UNREAD_MAX) fail(SERVER_DRAINING);
        else call.write(foundToProto(served.value));
      }
    });
    call.on("end", () => {
      if (this.streams.delete(call)) call.end();
    });
    call.on("cancelled", () => this.streams.delete(call));
  }
}
