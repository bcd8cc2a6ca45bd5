/** Faults to put into production's code, which the laws must find. Each returns what takes it out again. */

import { NULL_LOGGER } from "../../../src/base/index.js";
import { BackupAlarm } from "../../../src/node/continuous_backup/alarm.js";
import { ContinuousBackup } from "../../../src/node/continuous_backup/supervisor.js";
import { BackupLedger } from "../../../src/pd/server/backup/ledger.js";
import { BaseKeeper } from "../../../src/tools/backup/continuous/bases.js";
import { BaseState } from "../../../src/tools/backup/continuous/rules/base_state.js";
import { LogState } from "../../../src/tools/backup/continuous/rules/log_state.js";
import { LogWriter } from "../../../src/tools/backup/continuous/writer.js";
import { SegmentBuilder } from "../../../src/tools/backup/log/segment.js";
import { LogTarget } from "../../../src/tools/backup/log/target.js";
import { type Method, plant, withArgs } from "../plant.js";

const nothing = (): Method => async () => undefined;

export const BUGS: Readonly<Record<string, () => () => void>> = {
  "no warning reaches the user": plant(
    ContinuousBackup,
    "start",
    withArgs((args, self) => {
      self.deps = { ...(self.deps as object), logger: NULL_LOGGER };
      return args;
    }),
  ),
  "a run without the setting says nothing": plant(BackupLedger, "endOrWarn", nothing),
  "the writer is blind to lost files": plant(
    BaseState,
    "onAudit",
    withArgs(([audited, head]) => [{ ...(audited as object), loss: undefined }, head]),
  ),
  "the status does not look at bases": plant(LogTarget, "lackOf", nothing),
  "the retention deletes the new log": plant(
    LogTarget,
    "removeSegmentsBelow",
    withArgs(([number]) => [Number(number) + 3]),
  ),
  "the lag begins at 0": plant(
    BackupAlarm,
    "onLead",
    (right) =>
      function (...args) {
        right.apply(this, args);
        this.currentMs = Number.MAX_SAFE_INTEGER;
      },
  ),
  "a lapse ends the writer": plant(
    LogWriter,
    "obey",
    withArgs(([order]) => [order === "pause" ? "stop" : order]),
  ),
  "an exit does not catch up": plant(
    ContinuousBackup,
    "hurry",
    (right) =>
      function (...args) {
        return this.stopping === undefined ? true : right.apply(this, args);
      },
  ),
  "short runs never prune": plant(BaseKeeper, "prune", nothing),
  "an interrupted base begins anew": plant(
    BaseState,
    "due",
    (right) =>
      function (...args) {
        return right.apply(this, args) && "begin";
      },
  ),
  "a restored store is a stranger": plant(BackupLedger, "setOrigin", nothing),
  "a copy displaces an idle original": plant(LogTarget, "isAskedFor", nothing),
  "keys that may not delete fail each base": plant(
    LogTarget,
    "addMark",
    (right) =>
      async function (mark) {
        await (this as unknown as LogTarget).bases.remove("backup.part.json");
        return right.call(this, mark);
      },
  ),
  "a write that bypasses the log leaves no gap": plant(LogState, "noteUnlogged", () => () => undefined),
  "a segment lacks a change": plant(
    SegmentBuilder,
    "add",
    (right) =>
      function (part, packed) {
        return (packed as Uint8Array).length % 7 === 0 || right.call(this, part, packed);
      },
  ),
};
