/** A store's calls in an unsafe recovery. */
import { methodInfo } from "../format/pb/index.js";
import {
  type PdReply,
  type RecoveryPlan,
  type RecoveryReport,
  recoveryPlanFromPb,
  recoveryReportToPb,
} from "../format/region/index.js";
import type { PdCaller } from "./caller.js";
import { converted } from "./convert.js";

const REPORT = methodInfo("rutilepb.Recovery", "Report");

export class RecoveryCalls {
  /** Called when the answer to a store heartbeat says that a recovery runs. */
  join = (): void => {};

  constructor(private readonly caller: PdCaller) {}

  onRunning(join: () => void): void {
    this.join = join;
  }

  async report(report: RecoveryReport): Promise<PdReply<RecoveryPlan | undefined>> {
    const message = recoveryReportToPb(report);
    const reply = await this.caller.call(REPORT, (header) => ({ ...message, header }));
    if (!reply.ok) return reply;
    const { plan } = reply.value;
    return converted(() => (plan === null ? undefined : recoveryPlanFromPb(plan)));
  }
}
