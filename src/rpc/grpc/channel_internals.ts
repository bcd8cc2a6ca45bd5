/**
 * The internals of grpc-js through which a channel makes its connections. grpc-js has no options for
 * this.
 */
import type { ClientHttp2Session } from "node:http2";
import type { NetConnectOpts, Socket } from "node:net";
import type { Client } from "@grpc/grpc-js";
import { type CallCredentials, type ChannelCredentials, credentials } from "@grpc/grpc-js";
import { assert } from "../../base/index.js";

interface Connector {
  tcpConnect(target: NetConnectOpts): Promise<Socket>;
  /** Resolves when the server's SETTINGS have arrived. */
  createSession(
    connection: { readonly socket: Socket },
    ...given: unknown[]
  ): Promise<{ readonly session: ClientHttp2Session }>;
}

interface SubchannelPool {
  getOrCreateSubchannel(...given: unknown[]): { readonly connector?: Connector };
}

/** Calls `adapt` once for each connector of a new channel, which must have its own subchannel pool. */
function onConnector(channel: Client, adapt: (connector: Connector) => void): void {
  const internals = channel.getChannel() as {
    internalChannel?: { subchannelPool?: SubchannelPool };
  };
  const pool = internals.internalChannel?.subchannelPool;
  assert(pool !== undefined, "a channel of grpc-js has a subchannelPool");
  const create = pool.getOrCreateSubchannel.bind(pool);
  const adapted = new WeakSet<Connector>();
  pool.getOrCreateSubchannel = (...given) => {
    const subchannel = create(...given);
    const { connector } = subchannel;
    assert(
      connector?.tcpConnect !== undefined && connector.createSession !== undefined,
      "a subchannel of grpc-js connects by tcpConnect and createSession",
    );
    if (!adapted.has(connector)) adapt(connector);
    adapted.add(connector);
    return subchannel;
  };
}

/** Calls `adapt` with each connection that a new channel makes, before its first call. */
export function onSession(channel: Client, adapt: (session: ClientHttp2Session, socket: Socket) => void): void {
  onConnector(channel, (connector) => {
    const create = connector.createSession.bind(connector);
    connector.createSession = async (...given) => {
      const transport = await create(...given);
      adapt(transport.session, given[0].socket);
      return transport;
    };
  });
}

/** Makes a new channel get its sockets from `connect`. */
export function connectBy(channel: Client, connect: Connector["tcpConnect"]): void {
  onConnector(channel, (connector) => {
    connector.tcpConnect = connect;
  });
}

/**
 * Returns credentials that pass each new socket through `secure`, and add `sent` to each call. grpc-js has a place
 * for this that only its own credentials fill.
 */
export function credentialsWith(
  secure: (socket: Socket) => Promise<{ socket: Socket; secure: boolean }>,
  sent: CallCredentials | undefined,
): ChannelCredentials {
  const made = credentials.createInsecure();
  const create = made._createSecureConnector.bind(made);
  made._createSecureConnector = (...given) => {
    const connector = create(...given);
    connector.connect = secure;
    if (sent !== undefined) connector.getCallCredentials = () => sent;
    return connector;
  };
  return made;
}
