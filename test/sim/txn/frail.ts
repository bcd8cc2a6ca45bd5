/**
 * Simulates client programs that die or stall during a commit: some of their requests never arrive,
 * or arrive after other clients have decided the transaction. The outcome that the program itself
 * reports must still be correct.
 */
import { err, type Prng } from "../../../src/base/index.js";
import type { StoreRpc } from "../../../src/client/ports.js";
import type { SendReply } from "../../../src/client/rpc/batch_conn.js";
import type { CommandName } from "../../../src/client/rpc/commands.js";
import type { SimHost } from "../machine/host.js";
import type { Frailty } from "./access.js";
import { pause } from "./frail_steps.js";

const STEPS: ReadonlySet<CommandName> = new Set<CommandName>(["Prewrite", "Commit"]);

/** Returns `rpc` with the failures of one frail program on `host`. */
export function frailRpc(rpc: StoreRpc, frailty: Frailty, host: SimHost, prng: Prng): StoreRpc {
  const silence = async (timeoutMs: number): Promise<SendReply> => {
    await pause(host, timeoutMs * 1000);
    return err({ kind: "timeout", message: "no answer", sent: true });
  };
  let steps = 0;
  const send: StoreRpc["send"] = async (address, command, request, timeoutMs, signal) => {
    const isStep = STEPS.has(command);
    if (isStep) steps++;
    if (frailty.kind === "dies") {
      if (steps > frailty.requests) return silence(timeoutMs);
    } else {
      if (command === "TxnHeartBeat") return silence(timeoutMs);
      if (isStep && prng.ratio(1, 2)) await pause(host, prng.below(frailty.lateMaxUs));
    }
    return rpc.send(address, command, request, timeoutMs, signal);
  };
  return { send, close: () => rpc.close() };
}

/** Longer than a reader takes to meet a lock and to push its min_commit_ts. */
const COMMIT_LATE_MAX_US = 200_000;

/** Returns `rpc` with commits that leave late, so that readers overtake their commit_ts. */
export function lateCommitRpc(rpc: StoreRpc, host: SimHost, prng: Prng): StoreRpc {
  const send: StoreRpc["send"] = async (address, command, request, timeoutMs, signal) => {
    if (command === "Commit") await pause(host, prng.below(COMMIT_LATE_MAX_US));
    return rpc.send(address, command, request, timeoutMs, signal);
  };
  return { ...rpc, send };
}
