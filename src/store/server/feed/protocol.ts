/** What the service needs of each protocol of the change feed. */
import type { FeedEvent } from "../../cdc/index.js";
import type { FeedStream } from "../../storage/index.js";
import type { GrpcStatus } from "../grpc_status.js";

/** Translates for one stream. */
export interface FeedProtocol<Request, Response> {
  /** Carries a request out; returns the status with which the call ends if it is invalid. */
  take(request: Request, stream: FeedStream): GrpcStatus | undefined;
  /** Returns at least one message for at least one event. */
  messagesOf(events: readonly FeedEvent[]): Response[];
}
