/** The recent reports of other hosts. Pure; times are monotonic. */
import { type HostReport, SILENT_MS } from "./roster.js";

const KEPT_MS = 10_000;

interface TimedReport {
  readonly report: HostReport;
  readonly atMs: number;
}

interface Tried {
  /** Undefined if nobody has answered. */
  readonly report: HostReport | undefined;
  readonly atMs: number;
}

export class Contacts {
  /** By id: hosts of this cluster, whether they have called or answered. */
  private readonly heard = new Map<string, TimedReport>();
  /** By address: the end of this host's last call. */
  private readonly tried = new Map<string, Tried>();

  noteHost(report: HostReport, atMs: number): void {
    this.heard.set(report.host.id, { report, atMs });
  }

  noteCall(address: string, report: HostReport | undefined, atMs: number): void {
    this.tried.set(address, { report, atMs });
  }

  /** Keeps the last report of the hosts `keptIds`, however old, to estimate their clocks. */
  forgetOld(nowMs: number, keptIds: readonly string[]): void {
    for (const [id, { atMs }] of this.heard) if (nowMs - atMs > KEPT_MS && !keptIds.includes(id)) this.heard.delete(id);
    for (const [address, { atMs }] of this.tried) if (nowMs - atMs > KEPT_MS) this.tried.delete(address);
  }

  knows(id: string): boolean {
    return this.heard.has(id);
  }

  /** Returns the address from which a host has last reported. */
  addressOf(id: string): string | undefined {
    return this.heard.get(id)?.report.host.address;
  }

  /** Returns whether a call to `address` has ended in the last ten seconds. */
  wasTried(address: string): boolean {
    return this.tried.has(address);
  }

  answerAt(address: string, nowMs: number): HostReport | undefined {
    const tried = this.tried.get(address);
    return tried !== undefined && nowMs - tried.atMs < SILENT_MS ? tried.report : undefined;
  }

  /** Returns the last report of each host that is not silent. */
  reports(nowMs: number): HostReport[] {
    return [...this.heard.values()].flatMap(({ atMs, report }) => (nowMs - atMs < SILENT_MS ? [report] : []));
  }

  /** Estimates the current wall clock of a host. */
  clockOf(id: string, nowMs: number): number | undefined {
    const { atMs = 0, report } = this.heard.get(id) ?? {};
    return report?.wallMs === undefined ? undefined : report.wallMs + (nowMs - atMs);
  }
}
