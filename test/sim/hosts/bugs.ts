/** Faults to put into production's code, which the laws must find. Each returns what takes it out again. */
import { HostAgent } from "../../../src/pd/membership/index.js";
import { RosterKeeper } from "../../../src/pd/membership/keeper.js";
import { SET_ASIDE } from "../../../src/pd/membership/rules/lineage.js";
import { HostMachine } from "../../../src/pd/membership/rules/machine.js";
import type { HostReport } from "../../../src/pd/membership/rules/roster.js";
import { HostSurvey } from "../../../src/pd/membership/survey.js";
import { plant, returning, withArgs } from "../plant.js";
import { Life } from "./copies.js";
import { Ctl } from "./ctl.js";

function both(...plants: (() => () => void)[]): () => () => void {
  return () => {
    const mends = plants.map((put) => put());
    return () => {
      for (const mend of mends) mend();
    };
  };
}

/** Changes the report of each host. */
const reporting = (change: (report: HostReport) => HostReport) =>
  plant(
    HostMachine,
    "report",
    (right) =>
      function (...args) {
        return change(right.apply(this, args) as HostReport);
      },
  );

/** Changes the steps of a recovery by the tools that they get. */
const recovering = (change: (tools: Record<string, unknown>) => object) =>
  plant(
    Ctl,
    "steps",
    withArgs(([tools]) => [{ ...(tools as object), ...change(tools as never) }]),
  );

export const BUGS: Readonly<Record<string, () => () => void>> = {
  "a recovery does not ask the lost hosts": recovering(() => ({ look: async () => undefined })),
  "a repeated recovery forgets the stores that it has buried": recovering(({ stores }) => ({
    stores: async (areRemoved: boolean) => (areRemoved ? [] : (stores as (it: boolean) => unknown)(false)),
  })),
  "a recovery does not warn of a split": recovering(() => ({ note: () => {} })),
  "the hosts of a fork exit 0": plant(
    HostMachine,
    "end",
    withArgs(([ending]) => {
      const { text } = ending as { text: string };
      return [/has split/.test(text) ? { kind: "removed", text } : ending];
    }),
  ),
  "a second cluster at a removed host's address stays": plant(
    HostMachine,
    "answerAlone",
    withArgs(([caller, ...rest]) => {
      const { roster } = caller as HostReport;
      const hosts = roster.hosts.filter(({ state }) => state !== "removed");
      return [{ ...(caller as HostReport), roster: { ...roster, hosts } }, ...rest];
    }),
  ),
  "a time-out decides who founds": plant(
    HostMachine,
    "foundIfAllAreEmpty",
    () =>
      function (hasListened, inputs) {
        const { join } = this.setup as { join: string[] };
        const isFirst = join[0] === (inputs as { address: string }).address;
        if (hasListened && isFirst && this.seedPeer === undefined)
          Object.assign(this, { file: undefined, phase: { kind: "sole" } });
      },
  ),
  "hosts do not compare clocks": plant(HostAgent, "clockGapMs", returning(0)),
  "any etcd is admitted": reporting((it) => ({
    ...it,
    host: { ...it.host, etcdMinor: undefined },
  })),
  "hosts with new addresses do not relocate": plant(HostMachine, "isRelocating", returning(false)),
  "a clone is not refused": both(
    plant(HostMachine, "endAsClone", returning(undefined)),
    plant(RosterKeeper, "twinOf", returning(undefined)),
  ),
  "status does not try links": plant(HostSurvey, "links", returning({ reachedIds: [], unreached: [] })),
};

/** Those that only the operator of copies.ts finds. */
export const COPY_BUGS: Readonly<Record<string, () => () => void>> = {
  "a restore into a running cluster does not record what it replaces": reporting((it) => ({
    ...it,
    roster: { ...it.roster, lineage: undefined },
  })),
  "clones mix with the hosts that they were made of": both(
    plant(HostMachine, "unlistedVoter", returning(undefined)),
    plant(HostMachine, "isAmongClones", returning(false)),
  ),
  "the newest of three snapshots waits in silence": plant(
    HostMachine,
    "warnings",
    (right) =>
      function (...args) {
        const warnings = right.apply(this, args) as [string, string][];
        return warnings.filter(([message]) => !/does not follow the others/.test(message));
      },
  ),
  "each store is a failure domain of its own": plant(
    Life,
    "storeAddress",
    () => (_box, number) => `store-${number}:20160`,
  ),
  "a host that stops advises an empty directory": plant(
    HostMachine,
    "end",
    withArgs(([ending]) => {
      const { text } = ending as { text: string };
      const advice = "start this host on an empty directory";
      return [{ ...(ending as object), text: text.replace(SET_ASIDE, advice) }];
    }),
  ),
};
