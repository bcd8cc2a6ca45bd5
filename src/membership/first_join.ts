/** How the only PD of a cluster answers other hosts, until its data is on the way into etcd. */
import { errorMessage, TikvError } from "../base/index.js";
import type { Admission } from "./keeper.js";
import type { HostDeps } from "./ports.js";
import type { HostRoles } from "./roles.js";
import type { HostReport } from "./rules/roster.js";
import { judgeCaller } from "./rules/sole.js";

export class FirstJoin {
  private isUnderWay = false;
  /** Why the last move could not begin. The next host that asks hears it. */
  private failure: string | undefined;

  /** `onBegun` is called once the host has a file, which says that the move is to be finished. */
  constructor(
    private readonly roles: HostRoles,
    private readonly isInMemory: boolean,
    private readonly onBegun: () => void,
    private readonly deps: HostDeps,
  ) {}

  receive(own: HostReport, caller: HostReport, isJoining: boolean): Admission {
    const verdict = judgeCaller(own, caller, isJoining);
    if (verdict.kind === "stop") this.deps.onFatal(new TikvError("RUTILE:Host:Join", verdict.text));
    if (verdict.kind !== "move") return { isAdmitted: false };
    const { address } = own.host;
    const failure = this.isInMemory
      ? "its data is in memory; start it without --memory"
      : this.failure;
    this.failure = undefined;
    if (failure !== undefined)
      return { isAdmitted: false, obstacle: { text: `${address}: ${failure}`, isFinal: true } };
    if (!this.isUnderWay) void this.begin(own, caller);
    return { isAdmitted: false, obstacle: { text: `${address} starts its etcd`, isFinal: false } };
  }

  private async begin(own: HostReport, caller: HostReport): Promise<void> {
    const { roles } = this;
    this.isUnderWay = true;
    try {
      const file = await roles.newFile(own.host.id, {
        ...own.roster,
        epoch: caller.roster.epoch + 1,
      });
      await roles.beginMove(roles.founding(file, "move"));
      this.onBegun();
    } catch (error) {
      this.deps.logger.warn("a host cannot join", { address: caller.host.address }, error);
      this.failure = errorMessage(error);
      this.isUnderWay = false;
    }
  }
}
