/** A host's calls to other hosts: one connection and one call at a time for each. */
import { type Client, status } from "@grpc/grpc-js";
import { err, errorMessage, ok, type Result } from "../base/index.js";
import { methodInfo } from "../pb/index.js";
import { type CallFailure, callUnary, openChannel } from "../pd_client/index.js";
import type { ClientTls } from "../tls/index.js";
import type { Admission } from "./keeper.js";
import type { Obstacle } from "./rules/admission.js";
import type { HostReport } from "./rules/roster.js";
import { reportFromPb, reportToPb, seatFromPb } from "./wire.js";

const MEET = methodInfo("rutilepb.Hosts", "Meet");
/** Enough for the handshakes on a link of 200 ms. */
export const MEET_TIMEOUT_MS = 2000;

export interface Meeting {
  readonly report: HostReport;
  readonly admission: Admission;
}

function obstacleOf(address: string, failure: CallFailure): Obstacle {
  if (failure.status === status.UNIMPLEMENTED) {
    const text =
      `the PD at ${address} takes no hosts; upgrade it, or if it has --etcd-endpoints, ` +
      "give this one the same in place of --join";
    return { text, isFinal: true };
  }
  const isFinal = failure.status === status.PERMISSION_DENIED;
  return { text: `${address}: ${failure.message}`, isFinal };
}

export class Meetings {
  private readonly channels = new Map<string, Client>();
  private readonly running = new Set<string>();

  constructor(private readonly tls: ClientTls | undefined) {}

  isBusy(address: string): boolean {
    return this.running.has(address);
  }

  async meet(
    address: string,
    own: HostReport,
    isJoining: boolean,
  ): Promise<Result<Meeting, Obstacle>> {
    const channel = this.channels.get(address) ?? openChannel(address, this.tls);
    this.channels.set(address, channel);
    this.running.add(address);
    const request = { report: reportToPb(own), isJoining };
    const reply = await callUnary(channel, MEET, request, MEET_TIMEOUT_MS);
    this.running.delete(address);
    if (!reply.ok) {
      // TCP waits ever longer for a host that has lost power. A new connection finds it back at once.
      if (this.channels.get(address) === channel) this.hangUp(address);
      return err(obstacleOf(address, reply.error));
    }
    const { isAdmitted, isRefused, obstacle: text, report, seat } = reply.value;
    const obstacle = text === "" ? undefined : { text, isFinal: isRefused };
    const admission: Admission = isAdmitted
      ? { isAdmitted, seat: seatFromPb(seat) }
      : { isAdmitted, obstacle };
    try {
      return ok({ report: reportFromPb(report), admission });
    } catch (error) {
      return err({ text: `${address}: ${errorMessage(error)}`, isFinal: false });
    }
  }

  /** Closes the idle connections to all others. */
  keepOnly(addresses: ReadonlySet<string>): void {
    for (const address of this.channels.keys())
      if (!addresses.has(address) && !this.running.has(address)) this.hangUp(address);
  }

  close(): void {
    for (const address of this.channels.keys()) this.hangUp(address);
  }

  private hangUp(address: string): void {
    this.channels.get(address)?.close();
    this.channels.delete(address);
  }
}
