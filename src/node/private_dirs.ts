/**
 * Closes folders with data to other users at the first start there. They may be open because an earlier version
 * or the user has created them. Rights that the owner grants afterwards stay.
 *
 * PERSISTED: an empty file in the folder of PD and in that of a store's engine: RUTILE_PRIVATE, or RUTILE_GROUP
 * below a setgid folder, where versions up to 0.8.0 wrote the former and closed nothing.
 */
import { chmodSync, existsSync, lstatSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { errorMessage, type Logger, rethrowAssertion } from "../base/index.js";
import { folderMode, isClutter, isOfSharingGroup } from "../base/os/index.js";

const STICKY = 0o1000;
const SETGID = 0o2000;
/** What Rutile puts into the folders around its engines; see layout.ts. */
const OWN_NAMES = [
  /^((pd|store)(-\d+)?|extra-stores|etcd|tls|db|snap)$/,
  /^(OWNER|RESTORING|GROWN_BY_UP|RUTILE_\w+|online-config\.json|\.(knock|write-probe)-.*)$/,
];

function markIn(folder: string): string {
  return join(folder, isOfSharingGroup(folder) ? "RUTILE_GROUP" : "RUTILE_PRIVATE");
}

/** A user may name a folder with other files, such as the home folder, or one where members of several users lie. */
function holdsOnlyData(folder: string): boolean {
  const { uid } = statSync(folder);
  const ownerOf = (name: string): number => lstatSync(join(folder, name), { throwIfNoEntry: false })?.uid ?? uid;
  const isOwn = (name: string): boolean => OWN_NAMES.some((pattern) => pattern.test(name)) && ownerOf(name) === uid;
  return readdirSync(folder).every((name) => isClutter(name) || isOwn(name));
}

function close(folder: string, logger: Logger): void {
  const mode = statSync(folder, { throwIfNoEntry: false })?.mode ?? 0;
  const allowed = folderMode(folder);
  // A sticky folder, such as /tmp, is meant for everybody.
  if ((mode & 0o777 & ~allowed) === 0 || (mode & STICKY) !== 0) return;
  chmodSync(folder, mode & (SETGID | allowed));
  logger.info("the folder is now closed to other users", { folder });
}

/** Runs `work`, which closes folders of `dir`. Returns whether it has succeeded. */
function tryClosing(dir: string, logger: Logger, work: () => void): boolean {
  // Windows has access lists instead of modes.
  if (process.platform === "win32") return false;
  try {
    work();
    return true;
  } catch (error) {
    rethrowAssertion(error);
    const fields = {
      folder: dir,
      reason: errorMessage(error),
      remedy: "as its owner, run chmod o-rwx on it, and g-rwx unless it is shared",
    };
    logger.warn("cannot close the directory to other users", fields);
    return false;
  }
}

/** Closes a member's `data`, whose first folder gets the mark, and its `dir` unless that has other uses. */
export function closeMemberOnce(dir: string, data: readonly [string, ...string[]], logger: Logger): void {
  const mark = markIn(data[0]);
  if (existsSync(mark)) return;
  const isClosed = tryClosing(dir, logger, () => {
    for (const folder of data) close(folder, logger);
    if (!data.includes(dir) && holdsOnlyData(dir)) close(dir, logger);
  });
  try {
    if (isClosed) writeFileSync(mark, "");
  } catch (error) {
    // Without the mark, the next start tries again.
    rethrowAssertion(error);
  }
}

/**
 * Closes the directory around the members of `open`, `start` or `up`, unless it has other uses. Call it before its
 * stores start: their marks record it. A member cannot do this, because its parent may be a folder such as /srv.
 */
export function closeClusterOnce(dir: string, logger: Logger): void {
  if (!existsSync(dir)) return;
  tryClosing(dir, logger, () => {
    const hasMark = readdirSync(dir).some((name) => existsSync(markIn(join(dir, name, "db"))));
    if (!hasMark && holdsOnlyData(dir)) close(dir, logger);
  });
}

/** Closes what a continuous backup has written to the folder `target`, which may have other uses. */
export function closeBackup(target: string, logger: Logger): void {
  // A mistyped target such as /var has a `log` too.
  if (!existsSync(join(target, "bases"))) return;
  tryClosing(target, logger, () => {
    for (const name of ["bases", "log", "generations"]) close(join(target, name), logger);
  });
}
