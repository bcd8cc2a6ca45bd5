/**
 * pdpb.PD: settings that SQL nodes share, such as whether Top SQL is on. They are keys of the etcd API below
 * /global/config/. Source: pd server/grpc_service.go.
 */
import { status } from "@grpc/grpc-js";
import { EMPTY_BYTES, prefixNext, utf8, utf8Decode } from "../../../base/index.js";
import { fromSignedBigInt, pdpb } from "../../../format/pb/index.js";
import type { EtcdStore } from "../../storage/index.js";
import { REFUSAL } from "../etcd/refusals.js";
import type { KvWriter } from "../kv_writer.js";
import { statusError } from "./header.js";
import type { Handlers } from "./unary.js";

const ROOT = "/global/config/";
/** mvccpb.Event.EventType, which items carry. */
const KIND = { put: 0, delete: 1 } as const;

/** Returns the path that a request means; throws outside of ROOT. */
function pathOf(given: string): string {
  if (given === "" || `${given}/` === ROOT) return ROOT;
  if (given.startsWith(ROOT)) return given;
  const text = `global config path ${JSON.stringify(given)} is not allowed`;
  throw statusError(status.INVALID_ARGUMENT, text);
}

function keyOf(path: string, name: string): Uint8Array {
  return utf8(`${path.replace(/\/$/, "")}${name === "" ? "" : `/${name}`}`);
}

/** Returns the methods. */
export function globalConfigHandlers(store: EtcdStore, kvWriter: KvWriter): Handlers<"pdpb.PD"> {
  return {
    StoreGlobalConfig: async ({ changes, configPath }: pdpb.StoreGlobalConfigRequest) => {
      const path = pathOf(configPath);
      const items = changes.map(({ kind, name, payload, value }) => {
        return { key: keyOf(path, name), kind, value: value === "" ? payload : utf8(value) };
      });
      const bytes = items.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
      if (!store.hasRoom(items.length, bytes)) throw REFUSAL.noSpace();
      for (const { key, kind, value } of items) {
        if (kind === KIND.delete) store.deleteRange(key, EMPTY_BYTES);
        else store.put(key, new Uint8Array(value));
      }
      await kvWriter.save(store.commit());
      return {};
    },
    LoadGlobalConfig: async ({ configPath, names }: pdpb.LoadGlobalConfigRequest) => {
      const path = pathOf(configPath);
      const revision = fromSignedBigInt(store.revision);
      const read = (key: Uint8Array, end: Uint8Array) => store.range(key, end);
      const named = names.map((name): pdpb.IGlobalConfigItem => {
        const [entry] = read(keyOf(path, name), EMPTY_BYTES);
        if (entry !== undefined) return { name, payload: entry.value, kind: KIND.put };
        const type = pdpb.ErrorType.GLOBAL_CONFIG_NOT_FOUND;
        return { name, error: { type, message: `key ${name} not found` } };
      });
      const prefix = utf8(path);
      const all = (): pdpb.IGlobalConfigItem[] =>
        read(prefix, prefixNext(prefix)).map(({ key, value }) => {
          return { name: utf8Decode(key), payload: value, kind: KIND.put };
        });
      const items = names.length > 0 ? named : all();
      await kvWriter.settled();
      return names.length > 0 ? { items } : { items, revision };
    },
  };
}
