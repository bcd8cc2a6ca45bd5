/** Faults that the laws must find. Each returns what takes it out again. */
import { HostMachine } from "../../../src/pd/membership/rules/machine.js";
import { BackupLedger } from "../../../src/pd/server/backup/ledger.js";
import { SegmentBuilder } from "../../../src/tools/backup/log/segment.js";
import { LogTarget } from "../../../src/tools/backup/log/target.js";
import { plant, returning, withArgs } from "../plant.js";
import { Backups } from "./backups.js";

const headsWithout = (field: string) =>
  plant(
    SegmentBuilder,
    "finish",
    withArgs(([head]) => [{ ...(head as object), [field]: undefined }]),
  );

export const BUGS: Readonly<Record<string, () => () => void>> = {
  "a restore keeps the cluster id": plant(Backups, "clusterIdAfter", () => (original) => original),
  "old hosts do not give way to a restore": plant(HostMachine, "isReplacedBy", returning(false)),
  "a host with data does not heed its --join": plant(
    HostMachine,
    "hearAlone",
    withArgs(([address, , inputs]) => [address, undefined, inputs]),
  ),
  "a container does not wait for the last one": headsWithout("intervalMs"),
  "a container takes an idle store for a dead one": plant(LogTarget, "askFor", returning(Promise.resolve())),
  "a first run without a base blocks all later ones": headsWithout("isBeforeBase"),
  "a first host restores a second cluster": headsWithout("hasSeveralStores"),
  "the log goes on after a recovery": plant(BackupLedger, "noteRecovery", returning(undefined)),
};
