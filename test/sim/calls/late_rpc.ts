/**
 * Requests that outlive their connection, as in a proxy or in the buffer of a stalled store. The client
 * sees the connection break and sends the request again. The first one arrives after that was answered.
 */
import { err, toHex } from "../../../src/base/index.js";
import type { StoreRpc } from "../../../src/client/ports.js";
import { type CommandName, unaryMethod } from "../../../src/client/rpc/commands.js";
import type { DirectPort } from "../../../src/client/rpc/direct_port.js";
import { isDirectWrite } from "../../../src/rpc/link/index.js";
import { type SimOptions, scaled } from "../options.js";
import type { PortsDeps } from "../txn/ports.js";

type LateDeps = PortsDeps & { readonly options: SimOptions };

/** A late read changes nothing that a later one would not. */
const READS = /Get|Scan|Checksum/;
/** One request in so many is late; more of the prewrites, which can commit by themselves. */
const LATE_EVERY = { prewrite: 4, other: 10 };
/** The longest times from the answer to the repeat until the first request arrives. */
const DELAYS_US = [20_000, 300_000, 2_000_000, 2_000_000, 8_000_000];
/** A request that is not repeated within this time arrives all the same. */
const UNREPEATED_US = 2_000_000;
const LOST_ANSWER_US = 500_000;
/** A direct write with this timeout is on a slow uplink: it arrives after its caller has given up. */
export const IMPATIENT_MS = 50;
export const BROKEN = err({ kind: "unreachable", message: "the connection broke", sent: true } as const);

function someDelayUs({ options, prng }: LateDeps): number {
  return prng.below(scaled(options, prng.pick(DELAYS_US)));
}

/** Returns what a request has in common with its repeats, whose context and lock TTL may differ. */
function subjectOf(command: CommandName, request: object): string {
  const { key, startVersion } = request as { key?: Uint8Array; startVersion?: unknown };
  return `${command} ${JSON.stringify(startVersion)} ${key && toHex(key)}`;
}

/** Returns `rpc` with late requests. Calls `onLate` when a store answers one after its repeat. */
export function lateRpc(rpc: StoreRpc, deps: LateDeps, onLate: () => void): StoreRpc {
  const { host, prng } = deps;
  const processAt = (address: string): number | undefined => deps.storeById(Number(address))?.host.incarnation;
  /** By subject: what lets the request go on. */
  const held = new Map<string, (isRepeated: boolean) => void>();
  const send: StoreRpc["send"] = async (address, command, request, timeoutMs, signal) => {
    const subject = subjectOf(command, request);
    const first = held.get(subject);
    const every = LATE_EVERY[command === "Prewrite" ? "prewrite" : "other"];
    if (first !== undefined || READS.test(command) || !prng.ratio(1, every)) {
      const reply = await rpc.send(address, command, request, timeoutMs, signal);
      if (reply.ok && reply.value.regionError === null) first?.(true);
      return reply;
    }
    const isNamed = "writeId" in request;
    if (isNamed && prng.ratio(1, 2)) {
      // Only the answer is lost, and others have time to write.
      await rpc.send(address, command, request, timeoutMs, signal);
      await new Promise<void>((resolve) => host.afterUs(prng.below(LOST_ANSWER_US), resolve));
      return BROKEN;
    }
    const process = processAt(address);
    const type = unaryMethod(command).request;
    const copy = type.decode(type.encode(request).finish()) as object;
    const release = (isRepeated: boolean): void => {
      if (held.get(subject) !== release) return;
      held.delete(subject);
      host.afterUs(someDelayUs(deps), async () => {
        // Closed attempts are kept in memory, because no connection outlives its store's process.
        if (isNamed && processAt(address) !== process) return;
        const reply = await rpc.send(address, command, copy, timeoutMs);
        if (reply.ok && isRepeated) onLate();
      });
    };
    held.set(subject, release);
    host.afterUs(scaled(deps.options, UNREPEATED_US), () => release(false));
    return BROKEN;
  };
  return { send, close: () => rpc.close() };
}

/** Returns `port` with writes that arrive late, and with others whose answers are lost. */
export function latePort(port: DirectPort, deps: LateDeps, onLate: () => void): DirectPort {
  const { host, prng } = deps;
  const call: DirectPort["call"] = async (path, request, patience, address) => {
    const isOvertaken = patience.mostMs <= IMPATIENT_MS;
    if (!isDirectWrite(path) || !(isOvertaken || prng.ratio(1, LATE_EVERY.prewrite)))
      return port.call(path, request, patience, address);
    const arrive = () => port.call(path, request, { ...patience, signal: undefined }, address);
    if (isOvertaken) await new Promise<void>((resolve) => host.after(IMPATIENT_MS + 1, resolve));
    if (!isOvertaken && prng.ratio(1, 2)) await arrive();
    else host.afterUs(someDelayUs(deps), () => void arrive().then(({ ok }) => ok && onLate()));
    return BROKEN;
  };
  return { ...port, call };
}
