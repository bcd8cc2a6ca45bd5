/** Counts the groups that have committed, and loses and duplicates their calls. */
import type { Prng } from "../../../src/base/index.js";
import type { DirectPort } from "../../../src/client/rpc/direct_port.js";
import { DIRECT, groupWriteOf, writeResponseOf } from "../../../src/rpc/link/index.js";
import { BROKEN } from "../calls/late_rpc.js";

/** Entries of a report's `directCalls`. */
export const GROUPS = { shared: "groups of several", lost: "lost groups", duplicated: "duplicated groups" } as const;

const FAULT_EVERY = 8;
const DELAYS_MS = [1, 20, 300, 2_000];

export interface GroupDeps {
  readonly prng: Prng;
  readonly hasFaults: boolean;
  after(ms: number, task: () => void): void;
  count(name: string): void;
}

export function groupPort(port: DirectPort, { after, count, hasFaults, prng }: GroupDeps): DirectPort {
  const send: DirectPort["call"] = async (path, request, patience, address) => {
    const reply = await port.call(path, request, patience, address);
    const isWritten = reply.ok && writeResponseOf(reply.value).outcome.kind === "written";
    if (isWritten && groupWriteOf(request).members.length > 1) count(GROUPS.shared);
    return reply;
  };
  const call: DirectPort["call"] = (path, request, patience, address) => {
    if (path !== DIRECT.group) return port.call(path, request, patience, address);
    if (!hasFaults || !prng.ratio(1, FAULT_EVERY)) return send(path, request, patience, address);
    // The client hears of neither copy: a connection that answers has not duplicated the request.
    const copies = prng.pick([0, 2]);
    count(copies === 0 ? GROUPS.lost : GROUPS.duplicated);
    const arrive = (): void => void send(path, request, { ...patience, signal: undefined }, address);
    for (let i = 0; i < copies; i++) after(i * prng.below(prng.pick(DELAYS_MS)), arrive);
    return Promise.resolve(BROKEN);
  };
  return { ...port, call };
}
