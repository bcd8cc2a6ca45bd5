/** Requests to the one store that a link leads to, whatever address PD names for it. */
import { status } from "@grpc/grpc-js";
import { ERROR_CODES, type ErrorCode, err, ok } from "../../base/index.js";
import { type Link, nowPath } from "../../link/index.js";
import { pendingLimitText, type SendFailure, type SendReply, type Waiting } from "./batch_conn.js";
import { type CommandName, unaryMethod } from "./commands.js";
import { type FeedCall, type FeedListener, openLinkFeed } from "./feed_call.js";
import { type RpcPoolOptions, sendFailure, sizeFailure } from "./pool.js";
import { requestBytes } from "./request_bytes.js";

interface LinkRpcOptions extends RpcPoolOptions {
  readonly stampsWrites?: boolean;
}

const NOW_COMMANDS: readonly CommandName[] = ["Get", "BatchGet", "Prewrite"];
const NOW_PATHS = new Map(NOW_COMMANDS.map((name) => [name, nowPath(unaryMethod(name).path)]));

/** No connection has broken: the store's handler has thrown, as at a damaged table, and would do so again. */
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
  readonly #link: Link;
  readonly #options: LinkRpcOptions;
  readonly #waiting: Waiting = { count: 0, bytes: 0 };

  constructor(link: Link, options: LinkRpcOptions) {
    this.#link = link;
    this.#options = options;
  }

  /** See StoreRpc.send(). */
  send(
    _address: string,
    command: CommandName,
    request: object,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<SendReply> {
    return this.#send(undefined, command, request, timeoutMs, signal);
  }

  /** See StoreRpc.sendNow(). */
  sendNow(
    command: CommandName,
    request: object,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<SendReply> | undefined {
    const path = NOW_PATHS.get(command);
    if (path === undefined || (command === "Prewrite" && !this.#options.stampsWrites))
      return undefined;
    return this.#send(path, command, request, timeoutMs, signal);
  }

  async #send(
    path: string | undefined,
    command: CommandName,
    request: object,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<SendReply> {
    const waiting = this.#waiting;
    const bytes = requestBytes(request);
    const tooLarge = sizeFailure(bytes, this.#options);
    if (tooLarge !== undefined) return err(tooLarge);
    const full = pendingLimitText(waiting, bytes, this.#options);
    if (full !== undefined) return err({ kind: "tooMany", message: full, sent: false });
    const method = unaryMethod(command);
    const encoded = method.request.encode(request).finish();
    waiting.count++;
    waiting.bytes += bytes;
    const reply = await this.#link.call(path ?? method.path, encoded, timeoutMs, signal);
    waiting.count--;
    waiting.bytes -= bytes;
    if (reply.ok) return ok(method.response.decode(reply.value));
    const { message, sent, status: code } = reply.error;
    if (code === status.INTERNAL) return err(thrownInStore(message));
    return err({ ...sendFailure(reply.error), sent });
  }

  /** See StoreRpc.openFeed(). */
  openFeed(_address: string, listener: FeedListener): FeedCall {
    return openLinkFeed(this.#link, listener);
  }

  close(): void {
    this.#link.close();
  }
}
