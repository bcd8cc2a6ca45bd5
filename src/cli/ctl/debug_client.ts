/** The Debug service of stores, for `rutile ctl`. */
import { type Client, status } from "@grpc/grpc-js";
import { ToolError } from "../../base/index.js";
import { deserializer, type MethodInfo, serializer } from "../../format/pb/index.js";
import { callUnary, deadlineAfter, type LocatedRegion, openChannel, type PdClient } from "../../pd_client/index.js";
import { mustPd } from "../../tools/import_export/index.js";
import type { CtlContext } from "./context.js";
import type { Row } from "./output.js";

/** For calls that read a range whole. A store that dies meanwhile ends the connection. */
export const NO_TIMEOUT = Number.POSITIVE_INFINITY;

/** A store by its id, or by its address. */
export type StoreName = number | string;

export class DebugClient {
  private readonly channels = new Map<StoreName, Client>();

  constructor(
    private readonly pd: PdClient,
    private readonly timeoutMs: number,
  ) {}

  /** Throws ToolError with the store's message. */
  async ask<Q, R>(
    store: StoreName,
    method: MethodInfo<Q, unknown, never, R>,
    request: Q,
    timeoutMs = this.timeoutMs,
  ): Promise<R> {
    const reply = await callUnary(await this.channel(store), method, request, timeoutMs);
    if (reply.ok) return reply.value;
    throw new ToolError(`store ${store}: ${reply.error.message}`);
  }

  /** As `ask`, but returns undefined if the store lacks the method, as TiKV does. */
  async askIfKnown<Q, R>(
    store: StoreName,
    method: MethodInfo<Q, unknown, never, R>,
    request: Q,
  ): Promise<R | undefined> {
    const reply = await callUnary(await this.channel(store), method, request, this.timeoutMs);
    if (reply.ok) return reply.value;
    if (reply.error.status === status.UNIMPLEMENTED) return undefined;
    throw new ToolError(`store ${store}: ${reply.error.message}`);
  }

  /** Returns all answers of a stream. */
  async collect<Q, R>(store: StoreName, method: MethodInfo<Q, unknown, never, R>, request: Q): Promise<R[]> {
    const channel = await this.channel(store);
    const [encode, decode] = [serializer(method.request), deserializer(method.response)];
    return channel
      .makeServerStreamRequest(method.path, encode, decode, request, deadlineAfter(this.timeoutMs))
      .toArray();
  }

  close(): void {
    for (const channel of this.channels.values()) channel.close();
  }

  private async channel(store: StoreName): Promise<Client> {
    const known = this.channels.get(store);
    if (known !== undefined) return known;
    const address = typeof store === "string" ? store : mustPd(await this.pd.getStore(store))?.address;
    if (!address) throw new ToolError(`PD has no address for store ${store}`);
    const channel = this.channels.get(store) ?? openChannel(address, this.pd.tls);
    this.channels.set(store, channel);
    return channel;
  }
}

/** Runs `work` with clients of PD and of the stores, and prints its rows. */
export function withDebug(
  context: CtlContext,
  work: (debug: DebugClient, pd: PdClient) => Promise<readonly Row[]>,
): Promise<void> {
  return context.withPd((pd) => {
    const debug = new DebugClient(pd, context.options.timeout * 1000);
    return work(debug, pd).finally(() => debug.close());
  });
}

export async function mustLocate(pd: PdClient, regionId: number): Promise<LocatedRegion> {
  const region = mustPd(await pd.locateRegionById(regionId));
  if (region === undefined) throw new ToolError("no such region in PD");
  return region;
}
