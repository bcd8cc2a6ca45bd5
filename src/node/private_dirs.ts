/**
 * Closes the folders of a member to other users at its first start there. They may be open because an earlier version
 * or the user has created them. Rights that the owner grants afterwards stay.
 *
 * PERSISTED: the empty file RUTILE_PRIVATE, in the folder of PD and in that of a store's engine.
 */
import { chmodSync, existsSync, lstatSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { errorMessage, type Logger, rethrowAssertion } from "../base/index.js";
import { isBelowSetgid, isClutter } from "../base/os/index.js";

const MARK_FILE = "RUTILE_PRIVATE";
const STICKY = 0o1000;
const GROUP_AND_OTHERS = 0o077;
/** What Rutile puts into the folders around its engines; see layout.ts. */
const OWN_NAMES = [
  /^((pd|store)(-\d+)?|etcd|tls|db|snap)$/,
  /^(OWNER|RESTORING|GROWN_BY_UP|RUTILE_\w+|online-config\.json|\.(knock|write-probe)-.*)$/,
];

/** A user may name a folder with other files, such as the home folder, or one where members of several users lie. */
function holdsOnlyData(folder: string): boolean {
  const { uid } = statSync(folder);
  const ownerOf = (name: string): number => lstatSync(join(folder, name), { throwIfNoEntry: false })?.uid ?? uid;
  const isOwn = (name: string): boolean => OWN_NAMES.some((pattern) => pattern.test(name)) && ownerOf(name) === uid;
  return readdirSync(folder).every((name) => isClutter(name) || isOwn(name));
}

function close(folder: string, logger: Logger): void {
  const mode = statSync(folder, { throwIfNoEntry: false })?.mode ?? 0;
  // A sticky folder, such as /tmp, is meant for everybody.
  if ((mode & GROUP_AND_OTHERS) === 0 || (mode & STICKY) !== 0 || isBelowSetgid(folder)) return;
  chmodSync(folder, mode & 0o700);
  logger.info("the folder is now closed to other users", { folder });
}

/** Closes the folders of `data`, of which the first gets the mark, and `parent` unless it has other uses. */
export function closeToOthersOnce(
  data: readonly [string, ...string[]],
  parent: string | undefined,
  logger: Logger,
): void {
  const mark = join(data[0], MARK_FILE);
  // Windows has access lists instead of modes.
  if (process.platform === "win32" || existsSync(mark)) return;
  let isClosed = false;
  try {
    for (const folder of data) close(folder, logger);
    if (parent !== undefined && holdsOnlyData(parent)) close(parent, logger);
    isClosed = true;
    writeFileSync(mark, "");
  } catch (error) {
    rethrowAssertion(error);
    // Without the mark, the next start tries again.
    if (isClosed) return;
    const fields = { folder: data[0], reason: errorMessage(error), remedy: "as its owner, run chmod go-rwx on it" };
    logger.warn("cannot close the data directory to other users", fields);
  }
}
