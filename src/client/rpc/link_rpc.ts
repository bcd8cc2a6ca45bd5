/** Sends requests over a link to the store of a directory, regardless of the address that PD has for it. */
import { status } from "@grpc/grpc-js";
import { ERROR_CODES, type ErrorCode, err, ok } from "../../base/index.js";
import type { Link } from "../../rpc/link/index.js";
import { pendingLimitText, type SendFailure, type SendReply, type Waiting } from "./batch_conn.js";
import { type CommandName, unaryMethod } from "./commands.js";
import type { DirectPort, DirectReply } from "./direct_port.js";
import { type FeedCall, type FeedListener, openLinkFeed } from "./feed_call.js";
import { requestBytes } from "./request_bytes.js";
import { type RpcPoolOptions, sendFailure, sizeFailure } from "./store_conn.js";

interface LinkRpcOptions extends RpcPoolOptions {
  readonly stampsWrites?: boolean;
}

/**
 * Converts an exception of the store's handler, as for a damaged table. The connection is fine, and a retry would fail
 * again.
 */
function thrownInStore(text: string): SendFailure {
  const [code = ""] = text.split(" ", 1);
  if (!Object.hasOwn(ERROR_CODES, code)) return { kind: "protocol", message: text, sent: true };
  return {
    kind: "protocol",
    code: code as ErrorCode,
    message: text.slice(code.length + 1),
    sent: true,
  };
}

export class LinkRpc {
  readonly direct: DirectPort;
  readonly #link: Link;
  readonly #options: LinkRpcOptions;
  readonly #waiting: Waiting = { count: 0, bytes: 0 };

  constructor(link: Link, options: LinkRpcOptions) {
    this.#link = link;
    this.#options = options;
    this.direct = {
      stampsWrites: options.stampsWrites === true,
      call: (path, request, { mostMs, signal }) => this.#call(path, request, request.length, mostMs, signal),
    };
  }

  /** See StoreRpc.send(). */
  async send(
    _address: string,
    command: CommandName,
    request: object,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<SendReply> {
    const method = unaryMethod(command);
    const encoded = method.request.encode(request).finish();
    const reply = await this.#call(method.path, encoded, requestBytes(request), timeoutMs, signal);
    return reply.ok ? ok(method.response.decode(reply.value)) : reply;
  }

  /** `bytes` count against the client's limits. */
  async #call(
    path: string,
    request: Uint8Array,
    bytes: number,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<DirectReply> {
    const waiting = this.#waiting;
    const tooLarge = sizeFailure(bytes, this.#options);
    if (tooLarge !== undefined) return err(tooLarge);
    const full = pendingLimitText(waiting, bytes, this.#options);
    if (full !== undefined) return err({ kind: "tooMany", message: full, sent: false });
    waiting.count++;
    waiting.bytes += bytes;
    const reply = await this.#link.call(path, request, timeoutMs, signal);
    waiting.count--;
    waiting.bytes -= bytes;
    if (reply.ok) return reply;
    const { message, sent, status: code } = reply.error;
    if (code === status.INTERNAL) return err(thrownInStore(message));
    // An owner of another version may lack a method.
    return err({ ...sendFailure(reply.error), sent: sent && code !== status.UNIMPLEMENTED });
  }

  /** See StoreRpc.openFeed(). */
  openFeed(_address: string, listener: FeedListener): FeedCall {
    return openLinkFeed(this.#link, listener);
  }

  close(): void {
    this.#link.close();
  }
}
