/** `rutile ctl backup`: makes a backup, and tells what one holds. */
import type { Command } from "commander";
import { backUp, keyOfStore } from "../../tools/backup/index.js";
import type { CtlContext } from "../ctl/context.js";
import { addRestoreCommand } from "./restore.js";
import { inSession, KEY_FLAG, type KeyFlags, keyOfFlags, noteBeside, reportFiles } from "./shared.js";
import { addStatusCommands } from "./status.js";
import { addUndoCommand } from "./undo.js";

const BACKUP_HELP = `
A backup contains all raw keys, all transactional keys as of one timestamp, and PD's metadata: keyspaces,
configuration, schedulers, placement rules, region labels, GC barriers, and the keys of PD's etcd API.
The command reports anything that it omits.
An interrupted backup resumes when the same command runs again.
Instead of a directory, you can specify s3://BUCKET/PREFIX, with BR's parameters such as ?endpoint=http://minio:9000.
Credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or from the URL parameters access-key and
secret-access-key.
Without them, AWS's profiles and roles are used.
For point-in-time recovery, set backup.continuous in the configuration.

Examples:
  rutile ctl backup /backups/monday
  rutile ctl backup 's3://backups/monday?region=eu-west-1'
  rutile ctl backup verify /backups/monday       check the integrity of each file
  rutile ctl backup status s3://backups/shop     the points in time that a continuous backup can restore
  rutile ctl backup status                       exit 1 if the continuous backup has stopped or lags
  rutile ctl restore /backups/monday             restore into a new cluster with the same key mode`;

/** Adds the commands to `ctl`. */
export function addBackupCommands(ctl: Command, context: CtlContext): void {
  const backup = ctl.command("backup").description("copies a whole cluster into a directory, or to S3");
  backup.addHelpText("after", BACKUP_HELP);
  backup
    .command("create", { isDefault: true })
    .description("creates a backup")
    .argument("<dir>", "an empty directory or s3://…, or the location of an interrupted backup")
    .option(...KEY_FLAG)
    .action((given: string, flags: KeyFlags) =>
      inSession(context, async (session) => {
        const manifest = await backUp(given, session, {
          key: keyOfFlags(flags) ?? (await keyOfStore(session, "--key-file")),
          note: noteBeside(context, session),
        });
        session.progress.end();
        reportFiles(context, manifest);
      }),
    );
  addStatusCommands(backup, context);
  addRestoreCommand(ctl, context);
  addUndoCommand(ctl, context);
}
