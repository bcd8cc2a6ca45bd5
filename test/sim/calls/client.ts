/** Production's raw client on a simulated machine. */
import { setMaxListeners } from "node:events";
import { utf8Decode } from "../../../src/base/index.js";
import { TEXT, type TextForm } from "../../../src/client/coding.js";
import { assembleParts, type ClientPorts } from "../../../src/client/connect.js";
import type { KeyMode } from "../../../src/client/key_mode.js";
import { RAW_CLIENT_DEFAULTS, type RawClientOptions } from "../../../src/client/options/client.js";
import { PairOperations } from "../../../src/client/pairs/operations.js";
import type { StoreRpc } from "../../../src/client/ports.js";
import { RawPairs } from "../../../src/client/raw/pairs.js";
import { RawRequests } from "../../../src/client/raw/requests.js";
import type { CommandName } from "../../../src/client/rpc/commands.js";
import type { kvrpcpb } from "../../../src/format/pb/index.js";

export function rawRequestsOver(ports: ClientPorts, config: Partial<RawClientOptions>): RawRequests {
  const options = { ...RAW_CLIENT_DEFAULTS, pdEndpoints: [], ...config };
  const { signal: closing } = new AbortController();
  setMaxListeners(0, closing);
  return new RawRequests(assembleParts(ports, options), options, closing);
}

export class SimRawClient extends PairOperations<TextForm> {
  constructor(ports: ClientPorts, config: Partial<RawClientOptions>) {
    super(new RawPairs(rawRequestsOver(ports, config)), TEXT);
  }
}

/** Returns those of `keys` that a request writes; none for a compare-and-swap, which is sent once. */
function writtenKeys(
  command: CommandName,
  request: object,
  mode: KeyMode,
  keys: readonly string[],
): readonly Written[] {
  const text = (wire: Uint8Array | null | undefined): string => utf8Decode(mode.fromWire(wire as Uint8Array));
  const put = ({ key, value }: kvrpcpb.IKvPair): Written => ({
    key: text(key),
    value: utf8Decode(value as Uint8Array),
  });
  const deleted = (key: string): Written => ({ key, value: null });
  switch (command) {
    case "RawPut":
      return [put(request)];
    case "RawBatchPut":
      return (request as kvrpcpb.IRawBatchPutRequest).pairs?.map(put) ?? [];
    case "RawDelete":
      return [deleted(text((request as kvrpcpb.IRawDeleteRequest).key))];
    case "RawBatchDelete":
      return (request as kvrpcpb.IRawBatchDeleteRequest).keys?.map(text).map(deleted) ?? [];
    case "RawDeleteRange": {
      const { endKey, startKey } = request as kvrpcpb.IRawDeleteRangeRequest;
      return keys.filter((key) => text(startKey) <= key && key < text(endKey)).map(deleted);
    }
    default:
      return [];
  }
}

/** A write of one key; null deletes it. */
export interface Written {
  readonly key: string;
  readonly value: string | null;
}

/**
 * Returns a port that reports the writes of `keys` whose outcome the client has not learned. The
 * client sends them again, so they may take effect twice, as its manual says. One with an id never does.
 */
export function watchingWrites(
  { mode, rpc }: ClientPorts,
  keys: readonly string[],
  onSend: () => (written: Written) => void,
): StoreRpc {
  return {
    async send(address, command, request, timeoutMs, signal) {
      const onUnknown = onSend();
      const reply = await rpc.send(address, command, request, timeoutMs, signal);
      const isUnknown = reply.ok ? reply.value.regionError?.undeterminedResult : reply.error.sent;
      if (!isUnknown || (request as kvrpcpb.IRawPutRequest).writeId) return reply;
      for (const written of writtenKeys(command, request, mode, keys)) {
        if (keys.includes(written.key)) onUnknown(written);
      }
      return reply;
    },
    close: () => undefined,
  };
}
