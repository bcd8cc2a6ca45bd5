/** Lets the gets that are called before the next await share a direct read. Hot path. */

import { logAssertion } from "../../../base/index.js";
import type { ReadResponse } from "../../../rpc/link/index.js";
import type { Backoffer } from "../../region/backoff.js";
import type { OperationOptions } from "../../types.js";
import type { TxnClientContext } from "../context.js";
import { readDirect } from "../direct/calls.js";
import { directRoute } from "../direct/routes.js";
import type { Entry } from "../expiry.js";
import { WINDOW_CALLS } from "../order/window.js";
import { entryIn, type SnapshotReader } from "../snapshot_reader.js";

/** The most gets in one request. It is low because the size of their values is not known in advance. */
const GROUP_MAX = 64;

/** Reads by the full path. */
type ReadAlone = <T>(op: Backoffer, read: (reader: SnapshotReader) => Promise<T>) => Promise<T>;

interface GetGroup {
  readonly keys: Uint8Array[];
  /** Each gets undefined if it must read alone. */
  readonly answers: ((response: ReadResponse | undefined) => void)[];
}

/** A group relies on its first get having the earliest deadline. */
export const mayShare = ({ signal, timeoutMs }: OperationOptions): boolean => !signal && timeoutMs === undefined;

export class GetGroups {
  readonly #context: TxnClientContext;
  readonly #alone: ReadAlone;
  /** The groups that have not left yet, by their store. */
  readonly #groups = new Map<number, GetGroup>();
  #gets = 0;

  constructor(context: TxnClientContext, alone: ReadAlone) {
    this.#context = context;
    this.#alone = alone;
  }

  /** Returns undefined if the get must be sent alone: without a direct route, or beyond WINDOW_CALLS. */
  get(key: Uint8Array): Promise<Uint8Array | undefined> | undefined {
    const storeId = this.#storeOf(key);
    if (storeId === undefined) return undefined;
    const op = this.#context.newOp();
    const { answers, keys } = this.#join(storeId, op);
    const at = keys.push(key) - 1;
    return new Promise((resolve) =>
      answers.push((response) => resolve(response ? response.values[at] : this.#alone(op, (it) => it.get(key, op)))),
    );
  }

  /** Like get(), for two keys of one store. The calls that pass the same object as `common` read it once. */
  getWith(common: Uint8Array, key: Uint8Array): Promise<(Entry | undefined)[]> | undefined {
    const storeId = this.#storeOf(key);
    if (storeId === undefined || storeId !== this.#storeOf(common)) return undefined;
    const op = this.#context.newOp();
    const { answers, keys } = this.#join(storeId, op);
    if (!keys.includes(common)) keys.push(common);
    const places = [keys.indexOf(common), keys.push(key) - 1];
    const alone = () => this.#alone(op, (reader) => reader.getEntries([common, key], op));
    return new Promise((resolve) =>
      answers.push((response) => resolve(response ? places.map((at) => entryIn(response, at)) : alone())),
    );
  }

  #storeOf(key: Uint8Array): number | undefined {
    return this.#gets < WINDOW_CALLS ? directRoute(this.#context, [key])?.storeId : undefined;
  }

  #join(storeId: number, op: Backoffer): GetGroup {
    let group = this.#groups.get(storeId);
    if (group === undefined || group.keys.length >= this.#context.parts.sizes.fit(GROUP_MAX)) {
      group = { keys: [], answers: [] };
      this.#groups.set(storeId, group);
      void this.#serve(storeId, group, op);
    }
    this.#gets++;
    return group;
  }

  /** `op` belongs to the first get, which has the earliest deadline. If it ends, the others continue alone. */
  async #serve(storeId: number, { answers, keys }: GetGroup, op: Backoffer): Promise<void> {
    await undefined;
    this.#groups.delete(storeId);
    let response: ReadResponse | undefined;
    try {
      response = await readDirect(this.#context, keys, op);
    } catch (error) {
      // Any other error recurs on the full path, where each get throws it to its own caller.
      logAssertion(this.#context.options.log, error);
    }
    this.#gets -= answers.length;
    for (const answer of answers) answer(response);
  }
}
