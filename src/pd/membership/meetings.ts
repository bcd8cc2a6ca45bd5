/** A host's calls to other hosts: one connection for each. */
import { type Client, status } from "@grpc/grpc-js";
import { err, errorMessage, ok, type Result, rethrowAssertion, withPortHint } from "../../base/index.js";
import { methodInfo } from "../../format/pb/index.js";
import { type CallFailure, callUnary, openChannel } from "../../pd_client/index.js";
import type { ClientTls } from "../../rpc/tls/index.js";
import type { Call } from "./ports.js";
import type { Meeting, Obstacle } from "./rules/roster.js";
import { meetingFromPb, reportToPb } from "./wire.js";

const MEET = methodInfo("rutilepb.Hosts", "Meet");

/** On slow hosts a new connection takes longer than a call may, so one late answer must not end it. */
const LATE_CALLS_MAX = 3;

interface OpenChannel {
  readonly channel: Client;
  calls: number;
  /** The calls in a row that have timed out. */
  late: number;
}

function obstacleOf(address: string, failure: CallFailure): Obstacle {
  if (failure.status === status.UNIMPLEMENTED) {
    const text =
      `${address} does not accept hosts; upgrade it if it is a PD, or if it has ` +
      "--etcd-endpoints, give this host the same flag instead of --join";
    return { text: withPortHint(address, text), isFinal: true };
  }
  const isFinal = failure.status === status.PERMISSION_DENIED;
  return { text: withPortHint(address, `${address}: ${failure.message}`), isFinal };
}

export class Meetings {
  private readonly channels = new Map<string, OpenChannel>();

  constructor(private readonly tls: ClientTls | undefined) {}

  async meet(address: string, call: Call, timeoutMs: number): Promise<Result<Meeting, Obstacle>> {
    const open = this.channels.get(address) ?? {
      channel: openChannel(address, this.tls),
      calls: 0,
      late: 0,
    };
    this.channels.set(address, open);
    open.calls++;
    const request = { ...call, report: reportToPb(call.report) };
    const reply = await callUnary(open.channel, MEET, request, timeoutMs);
    open.calls--;
    const isLate = !reply.ok && reply.error.status === status.DEADLINE_EXCEEDED;
    open.late = isLate ? open.late + 1 : 0;
    // TCP keeps backing off for a host that has lost power, and a name may have a new address by now.
    const isBroken = isLate ? open.late >= LATE_CALLS_MAX : !reply.ok;
    if (isBroken && this.channels.get(address) === open) this.hangUp(address);
    if (!reply.ok) return err(obstacleOf(address, reply.error));
    try {
      return ok(meetingFromPb(reply.value));
    } catch (error) {
      rethrowAssertion(error);
      return err({ text: `${address}: ${errorMessage(error)}`, isFinal: false });
    }
  }

  /** Closes the idle connections to all others. */
  keepOnly(addresses: ReadonlySet<string>): void {
    for (const [address, { calls }] of this.channels) if (!addresses.has(address) && calls === 0) this.hangUp(address);
  }

  close(): void {
    for (const address of this.channels.keys()) this.hangUp(address);
  }

  private hangUp(address: string): void {
    this.channels.get(address)?.channel.close();
    this.channels.delete(address);
  }
}
