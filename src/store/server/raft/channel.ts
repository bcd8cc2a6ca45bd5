/**
 * Outgoing streams to another store over grpc-js, as bytes: BatchRaft, Raft and Snapshot. Not here:
 * what is sent, queues, reconnecting (conn.ts, snap_sender.ts).
 */

import { Client, connectivityState, Metadata } from "@grpc/grpc-js";
import { MIB } from "../../../base/index.js";
import { allowDirectCalls, DirectCall } from "../../../rpc/grpc/index.js";
import { type ClientTls, channelCredentials } from "../../../rpc/tls/index.js";
import type { RaftTransportOptions } from "./options.js";

/**
 * Metadata keys. The first is TiKV's; the second lets a store of another cluster refuse the stream.
 */
export const SOURCE_STORE_ID = "source_store_id";
export const SOURCE_CLUSTER_ID = "source_cluster_id";

/** Bytes or messages handed to a stream but not sent, above which it takes no more. */
const CONGESTED_BYTES = 4 * MIB;
const CONGESTED_MESSAGES = 16;

/** How a stream ended: gRPC's status code, which is 0 if the other store answered Done. */
export interface StreamEnd {
  readonly code: number;
  readonly details: string;
}

/** Events of a stream. They never occur during a call of one of the stream's methods. */
export interface StreamListener {
  /** The oldest written message has left this process, so there is a connection, and its bytes are free. */
  onSent(): void;
  /** The stream takes messages again. */
  onDrain(): void;
  /** The last event, exactly once; not after `cancel`. */
  onEnd(end: StreamEnd): void;
}

export interface OutStream {
  /** Sends one message. Returns false if the stream takes no more before onDrain. */
  write(message: Uint8Array): boolean;
  /** Ends the sending side; the answer comes with onEnd. */
  end(): void;
  /** Ends at once, without further events. */
  cancel(): void;
}

export type RaftMethod = "BatchRaft" | "Raft" | "Snapshot";

/** A connection to a store. */
export interface RaftChannel {
  open(method: RaftMethod, listener: StreamListener): OutStream;
  isConnected(): boolean;
  close(): void;
}

/** Returns a channel to host:port, which connects for its first stream. */
export type OpenRaftChannel = (address: string) => RaftChannel;

class GrpcStream implements OutStream {
  private bytes = 0;
  private messages = 0;
  private congested = false;
  private isCancelled = false;
  private readonly call: DirectCall;

  constructor(
    client: Client,
    path: string,
    metadata: Metadata,
    private readonly listener: StreamListener,
  ) {
    this.call = new DirectCall(client, path, metadata, {
      // The only answer is Done, and the status follows it.
      onMessage: () => {},
      onEnd: ({ code, details }) => listener.onEnd({ code, details: code === 0 ? "" : details }),
    });
  }

  write(message: Uint8Array): boolean {
    const { length } = message;
    this.bytes += length;
    this.messages++;
    this.call.write(message, () => this.left(length));
    this.congested = this.bytes >= CONGESTED_BYTES || this.messages >= CONGESTED_MESSAGES;
    return !this.congested;
  }

  end(): void {
    this.call.end();
  }

  cancel(): void {
    this.isCancelled = true;
    this.call.cancel();
  }

  private left(bytes: number): void {
    this.bytes -= bytes;
    this.messages--;
    this.listener.onSent();
    if (!this.congested) return;
    if (this.bytes >= CONGESTED_BYTES / 2 || this.messages >= CONGESTED_MESSAGES / 2) return;
    this.congested = false;
    if (!this.isCancelled) this.listener.onDrain();
  }
}

/** The calling store, as sent with each stream. */
export interface RaftSource {
  readonly storeId: number;
  readonly clusterId: bigint;
}

type Keepalive = Pick<RaftTransportOptions, "keepaliveTimeMs" | "keepaliveTimeoutMs">;

/** Returns a function that opens channels over grpc-js. Channels do not share connections. */
export function grpcChannels(source: RaftSource, options: Keepalive, tls: ClientTls | undefined): OpenRaftChannel {
  const channelOptions = {
    "grpc.max_receive_message_length": -1,
    "grpc.max_send_message_length": -1,
    "grpc.keepalive_time_ms": options.keepaliveTimeMs,
    "grpc.keepalive_timeout_ms": options.keepaliveTimeoutMs,
    "grpc.enable_retries": 0,
    "grpc.enable_http_proxy": 0,
    "grpc.use_local_subchannel_pool": 1,
    "grpc.service_config_disable_resolution": 1,
    "grpc.enable_channelz": 0,
  };
  return (address) => {
    const client = new Client(address, channelCredentials(address, tls), channelOptions);
    allowDirectCalls(client);
    return {
      open(method, listener) {
        const metadata = new Metadata();
        metadata.set(SOURCE_STORE_ID, String(source.storeId));
        metadata.set(SOURCE_CLUSTER_ID, String(source.clusterId));
        return new GrpcStream(client, `/tikvpb.Tikv/${method}`, metadata, listener);
      },
      isConnected: () => client.getChannel().getConnectivityState(false) === connectivityState.READY,
      close: () => client.close(),
    };
  };
}
