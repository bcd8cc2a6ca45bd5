/** One call of rutilepb.ChangeFeed/Watch: a stream of encoded messages in each direction. */
import { type Client, Metadata, type StatusObject, status } from "@grpc/grpc-js";
import { methodInfo } from "../../format/pb/index.js";
import type { Link } from "../../rpc/link/index.js";

const WATCH = methodInfo("rutilepb.ChangeFeed", "Watch");

/** Why a stream has ended. */
export interface FeedBreak {
  /** "unsupported": the store has no such stream. "refused": it rejects the client or a message. */
  readonly kind: "interrupted" | "unsupported" | "refused";
  readonly message: string;
}

/** A listener is only called asynchronously, and never after close(). */
export interface FeedListener {
  onMessage(bytes: Uint8Array): void;
  onBroken(why: FeedBreak): void;
  /** Called repeatedly while the store is silent. */
  onSilent?(): void;
}

export interface FeedCall {
  send(bytes: Uint8Array): void;
  close(): void;
}

const REFUSALS: ReadonlySet<status> = new Set([
  status.PERMISSION_DENIED,
  status.UNAUTHENTICATED,
  status.INVALID_ARGUMENT,
]);

function breakOf({ code, details }: Pick<StatusObject, "code" | "details">): FeedBreak {
  if (code === status.UNIMPLEMENTED) {
    return { kind: "unsupported", message: "it is not a store of Rutile" };
  }
  const message = `${status[code]}: ${details}`;
  return { kind: REFUSALS.has(code) ? "refused" : "interrupted", message };
}

/** Opens a stream. Only a few small messages for each subscription wait to be sent. */
export function openFeedCall(channel: Client, listener: FeedListener): FeedCall {
  const stream = channel.makeBidiStreamRequest<Uint8Array, Uint8Array>(
    WATCH.path,
    ({ buffer, byteOffset, length }) => Buffer.from(buffer, byteOffset, length),
    (bytes) => bytes,
    new Metadata(),
  );
  let isOpen = true;
  stream.on("data", (bytes: Uint8Array) => {
    if (isOpen) listener.onMessage(bytes);
  });
  stream.on("error", () => {});
  stream.on("status", (end: StatusObject) => {
    if (!isOpen) return;
    isOpen = false;
    listener.onBroken(breakOf(end));
  });
  return {
    send: (bytes) => {
      if (isOpen) stream.write(bytes);
    },
    close: () => {
      if (isOpen) stream.cancel();
      isOpen = false;
    },
  };
}

/** Opens the same stream over a link. */
export function openLinkFeed(link: Link, listener: FeedListener): FeedCall {
  const { cancel, write } = link.open(WATCH.path, {
    onMessage: (bytes) => listener.onMessage(bytes),
    onEnd: (end) => listener.onBroken(breakOf({ code: end.status, details: end.message })),
  });
  return { send: write, close: cancel };
}
