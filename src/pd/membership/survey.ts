/** Polls all hosts in parallel for their health and connectivity, and finds the lost ones. */
import { hostOf, TikvError } from "../../base/index.js";
import type { HostFacts } from "../index.js";
import type { Driver } from "./driver.js";
import { type HostPorts, PROBE_TIMEOUT_MS } from "./ports.js";
import { clockGapMs } from "./rules/clocks.js";
import { assessLoss, type Loss } from "./rules/loss.js";
import { type HostRecord, type Links, type Meeting, present } from "./rules/roster.js";

/** The most hosts that one host probes, and that the leader asks to probe. Voters come first. */
const PROBED_MAX = 16;
/** The most that another host can ask for. */
const PROBE_TIMEOUT_MAX_MS = 10_000;
/** For a question to a host that probes its links before it answers. */
const SURVEY_TIMEOUT_MS = PROBE_TIMEOUT_MS + 1000;
const MEET_ALL_MS = 5000;
const ROLES = ["PD", "etcd", "store"] as const;

interface Surveyed extends Meeting {
  /** When it answered, by the monotonic clock of this host. */
  readonly atMs: number;
}

const isVoter = ({ seat }: HostRecord): boolean => seat === "voter";

function votersFirst(hosts: readonly HostRecord[]): HostRecord[] {
  return [...hosts.filter(isVoter), ...hosts.filter((it) => !isVoter(it))];
}

export class HostSurvey {
  constructor(
    private readonly driver: Driver,
    private readonly network: HostPorts["network"],
  ) {}

  /** Probes the connections from this host's PD, etcd member and store to the others. */
  async links(askedMs = 0): Promise<Links> {
    const timeoutMs = Math.max(PROBE_TIMEOUT_MS, Math.min(askedMs, PROBE_TIMEOUT_MAX_MS));
    const { machine, inputs } = this.driver;
    const own = machine.report(inputs()).host;
    const reachedIds: string[] = [];
    const unreached: string[] = [];
    const probe = async (role: "etcd" | "store", address: string): Promise<void> => {
      if (!(await this.network.reaches(role, address, timeoutMs))) unreached.push(address);
    };
    const meet = async (host: HostRecord): Promise<void> => {
      if ((await this.ask(host, 0, timeoutMs)) === undefined) unreached.push(host.address);
      else reachedIds.push(host.id);
    };
    const hosts = votersFirst(machine.others(inputs())).slice(0, PROBED_MAX);
    await Promise.all(
      hosts.flatMap((host) => [
        meet(host),
        isVoter(own) && isVoter(host) && probe("etcd", host.peerAddress),
        host.storeAddress !== "" && probe("store", host.storeAddress),
      ]),
    );
    return { reachedIds, unreached };
  }

  /** Passes each answer of another host to the state machine, and returns the hosts that do not answer. */
  async meetAll(): Promise<HostRecord[]> {
    const { machine, inputs } = this.driver;
    const hosts = machine.others(inputs());
    const answers = await Promise.all(hosts.map((host) => this.ask(host, 0, MEET_ALL_MS)));
    return hosts.filter((_, at) => answers[at] === undefined);
  }

  /** Input for the fault-tolerance check. A copy of PD's data counts if it has reached `revision`. */
  async facts(revision: number, patience: number): Promise<HostFacts[]> {
    const all = await this.askAll(PROBED_MAX, patience);
    const { machine, inputs } = this.driver;
    const hosts = present(machine.report(inputs()).roster);
    const clockOf = ({ atMs, report }: Surveyed): number[] =>
      report.wallMs === undefined ? [] : [report.wallMs - atMs];
    const ofVoters = all.filter(({ report }) => isVoter(report.host)).flatMap(clockOf);
    const linkTo = (address: string): HostFacts["unreached"] =>
      hosts.flatMap((it) => {
        const roles = {
          PD: isVoter(it) && it.address,
          etcd: it.peerAddress,
          store: it.storeAddress,
        };
        const role = ROLES.find((name) => roles[name] === address);
        // A store may listen on another host name than the PD beside it.
        const host = hostOf(role === "store" ? address : it.address);
        return role === undefined ? [] : [{ role, host, address }];
      });
    return all.map((surveyed) => {
      const { links, report } = surveyed;
      const isCopied = (report.revision ?? 0) >= revision;
      return {
        host: hostOf(report.host.address),
        clockGapMs: clockOf(surveyed).map((ms) => clockGapMs(ms, ofVoters))[0] ?? 0,
        unreached: links?.unreached.flatMap(linkTo) ?? [],
        hasPdCopy: isVoter(report.host) || (report.host.memberId !== "" && isCopied),
      };
    });
  }

  /** Rejects with RUTILE:Host:Recover if this host cannot recover the cluster. */
  async loss(): Promise<Loss> {
    const all = await this.askAll(Number.POSITIVE_INFINITY, 1);
    const own = this.driver.machine.report(this.driver.inputs());
    const reachedBy = new Map(
      all.flatMap(({ links, report }) =>
        report.host.id === own.host.id ? [] : (links?.reachedIds ?? []).map((id) => [id, report.host.address] as const),
      ),
    );
    const reports = all.map(({ report }) => report);
    const loss = assessLoss(own.roster, own, reports, reachedBy);
    if (!loss.ok) throw new TikvError("RUTILE:Host:Recover", loss.error);
    return loss.value;
  }

  /** Returns the answers of this host and of at most `most` others, with the timeout multiplied by `patience`. */
  private async askAll(most: number, patience: number): Promise<Surveyed[]> {
    const probeMs = Math.ceil(PROBE_TIMEOUT_MS * patience);
    const surveyMs = Math.ceil(SURVEY_TIMEOUT_MS * patience);
    const { machine, inputs } = this.driver;
    const hosts = votersFirst(machine.others(inputs())).slice(0, most);
    const [links, ...answers] = await Promise.all([
      this.links(probeMs),
      ...hosts.map((host, at) => this.ask(host, at < PROBED_MAX ? probeMs : 0, surveyMs)),
    ]);
    const now = inputs();
    const admission = { isAdmitted: false } as const;
    const own = { report: machine.report(now), admission, links, atMs: now.monotonicMs };
    return [own, ...answers.filter((answer) => answer !== undefined)];
  }

  /**
   * Returns undefined unless the host with that id answers. With `probeMs` above 0 it probes its connections first. A
   * failure is not passed to the state machine, because the timeout is short.
   */
  private async ask({ address, id }: HostRecord, probeMs: number, timeoutMs: number): Promise<Surveyed | undefined> {
    const { driver } = this;
    const report = driver.machine.report(driver.inputs());
    const met = await this.network.meet(
      address,
      { report, isJoining: false, isProbing: probeMs > 0, probeMs },
      timeoutMs,
    );
    if (!met.ok || met.value.report.host.id !== id) return undefined;
    driver.tell((machine, inputs) => machine.onLook(address, met, inputs));
    return { ...met.value, atMs: driver.inputs().monotonicMs };
  }
}
