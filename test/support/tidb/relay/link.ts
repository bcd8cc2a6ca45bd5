/** The relay's own connection to a store. One stream carries its requests, which costs less than calls. */
import type { ClientHttp2Session, ClientHttp2Stream } from "node:http2";
import { type coprocessor, kvrpcpb, type metapb, tikvpb, toNumber } from "../../../../src/format/pb/index.js";
import { frameOf } from "../../../../src/rpc/grpc/index.js";
import { onMessages, openSession } from "./proxy.js";
import { Interrupted, type LawStore } from "./question.js";

type BatchResponse = tikvpb.BatchCommandsResponse.Response;

export class StoreLink implements LawStore {
  private session: ClientHttp2Session | undefined;
  private stream: ClientHttp2Stream | undefined;
  /** Each gets its answer, or undefined when the connection ends. */
  private readonly waiting = new Map<number, (response: BatchResponse | undefined) => void>();
  private nextId = 1;

  constructor(private readonly address: string) {}

  async coprocess(request: coprocessor.IRequest): Promise<coprocessor.Response> {
    const response = (await this.call({ Coprocessor: request })).Coprocessor as coprocessor.Response;
    for (const { locked, regionError } of [response, ...response.batchResponses]) {
      if (locked != null || regionError != null) throw new Interrupted();
    }
    return response;
  }

  async scan(request: kvrpcpb.IScanRequest): Promise<kvrpcpb.KvPair[]> {
    const { error, pairs, regionError } = (await this.call({ Scan: request })).Scan as kvrpcpb.ScanResponse;
    if (regionError != null || error != null || pairs.some((pair) => pair.error != null)) {
      throw new Interrupted();
    }
    return pairs;
  }

  async split(request: kvrpcpb.ISplitRegionRequest): Promise<metapb.Region[]> {
    const stream = this.open("SplitRegion");
    stream.end(frameOf(kvrpcpb.SplitRegionRequest.encode(request).finish()));
    const regions = await new Promise<metapb.Region[]>((resolve) => {
      onMessages(stream, (message) => resolve(kvrpcpb.SplitRegionResponse.decode(message).regions));
      stream.on("close", () => resolve([]));
    });
    if (regions.length === 0) throw new Interrupted();
    return regions;
  }

  close(): void {
    this.session?.destroy();
  }

  private open(method: string): ClientHttp2Stream {
    if (this.session === undefined || this.session.destroyed || this.session.closed) {
      this.session = openSession(this.address);
    }
    const stream = this.session.request({
      ":method": "POST",
      ":path": `/tikvpb.Tikv/${method}`,
      "content-type": "application/grpc",
      te: "trailers",
    });
    return stream.on("error", () => stream.destroy());
  }

  private openCommands(): ClientHttp2Stream {
    const stream = this.open("BatchCommands");
    onMessages(stream, (message) => {
      const { requestIds, responses } = tikvpb.BatchCommandsResponse.decode(message);
      for (const [i, id] of requestIds.map(toNumber).entries()) {
        this.waiting.get(id)?.(responses[i]);
        this.waiting.delete(id);
      }
    });
    stream.on("end", () => stream.destroy());
    stream.on("close", () => {
      this.stream = undefined;
      for (const resolve of this.waiting.values()) resolve(undefined);
      this.waiting.clear();
    });
    return stream;
  }

  private async call(request: tikvpb.BatchCommandsRequest.IRequest): Promise<BatchResponse> {
    const id = this.nextId++;
    const message = tikvpb.BatchCommandsRequest.encode({ requests: [request], requestIds: [id] });
    this.stream ??= this.openCommands();
    this.stream.write(frameOf(message.finish()));
    const response = await new Promise<BatchResponse | undefined>((resolve) => {
      this.waiting.set(id, resolve);
    });
    if (response === undefined) throw new Interrupted();
    return response;
  }
}
