/** Lets the gets that are called before the next await share a direct read. Hot path. */

import { logAssertion } from "../../../base/index.js";
import type { Backoffer } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import { readDirect } from "../direct/calls.js";
import { directRoute } from "../direct/routes.js";
import { WINDOW_CALLS } from "../order/window.js";

/** The most gets in one request. It is low because the size of their values is not known in advance. */
const GROUP_MAX = 64;

type Value = Uint8Array | undefined;
/** Reads a key by the full path. */
type GetAlone = (key: Uint8Array, op: Backoffer) => Promise<Value>;

interface GetGroup {
  readonly keys: Uint8Array[];
  readonly ops: Backoffer[];
  readonly answers: ((value: Value | Promise<Value>) => void)[];
}

export class GetGroups {
  readonly #context: TxnClientContext;
  readonly #getAlone: GetAlone;
  /** The groups that have not left yet, by their store. */
  readonly #groups = new Map<number, GetGroup>();
  #gets = 0;

  constructor(context: TxnClientContext, getAlone: GetAlone) {
    this.#context = context;
    this.#getAlone = getAlone;
  }

  /** Returns undefined if the get must be sent alone: without a direct route, or beyond WINDOW_CALLS. */
  get(key: Uint8Array): Promise<Value> | undefined {
    const route = directRoute(this.#context, [key]);
    if (route === undefined || this.#gets >= WINDOW_CALLS) return undefined;
    const op = this.#context.newOp();
    const { storeId } = route;
    let group = this.#groups.get(storeId);
    if (group === undefined || group.keys.length >= this.#context.parts.sizes.fit(GROUP_MAX)) {
      group = { keys: [], ops: [], answers: [] };
      this.#groups.set(storeId, group);
      void this.#serve(storeId, group, op);
    }
    const { answers, keys, ops } = group;
    this.#gets++;
    keys.push(key);
    ops.push(op);
    return new Promise((resolve) => answers.push(resolve));
  }

  /** `op` belongs to the first get, which has the earliest deadline. If it ends, the others continue alone. */
  async #serve(storeId: number, { answers, keys, ops }: GetGroup, op: Backoffer): Promise<void> {
    await undefined;
    this.#groups.delete(storeId);
    let values: readonly Value[] | undefined;
    try {
      values = (await readDirect(this.#context, keys, op))?.values;
    } catch (error) {
      // Any other error recurs on the full path, where each get throws it to its own caller.
      logAssertion(this.#context.options.log, error);
    }
    this.#gets -= keys.length;
    for (let i = 0; i < keys.length; i++) {
      answers[i]?.(values ? values[i] : this.#getAlone(keys[i] as Uint8Array, ops[i] as Backoffer));
    }
  }
}
