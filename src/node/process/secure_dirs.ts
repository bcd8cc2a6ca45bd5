/**
 * Keeps a directory that was served with a secret or certificates from being served without them, as would happen when
 * a variable is missing at a restart.
 *
 * PERSISTED: the empty file RUTILE_SECURE, in the directory of PD and in that of a store.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { checksClients, hasChosenSecurity, type PdConfig, type TikvConfig } from "../../base/config/index.js";
import { errorMessage, type Logger, rethrowAssertion, TikvError } from "../../base/index.js";
import { replaceFileSync } from "../../base/os/index.js";

const MARK_FILE = "RUTILE_SECURE";

/** A member in memory has the directory "". */
const marksIn = (dirs: readonly string[]): string[] => dirs.filter(existsSync).map((dir) => join(dir, MARK_FILE));

/** Call it before any port opens. Throws RUTILE:Start:Insecure. */
export function refuseLostSecurity(config: PdConfig | TikvConfig, dirs: readonly string[]): void {
  if (hasChosenSecurity(config)) return;
  const marked = dirs.find((dir) => marksIn([dir]).some(existsSync));
  if (marked === undefined) return;
  const what = `${marked} was served with a secret or certificates, but this start has neither`;
  const how = "give --secret-file, RUTILE_SECRET or the certificates again, or start once with --insecure";
  throw new TikvError("RUTILE:Start:Insecure", `${what}; ${how} to let everybody in`);
}

/** Call it once the members have created their directories. */
export function rememberSecurity(config: PdConfig | TikvConfig, dirs: readonly string[], logger: Logger): void {
  for (const mark of marksIn(dirs)) {
    try {
      if (!checksClients(config)) rmSync(mark, { force: true });
      else if (!existsSync(mark)) replaceFileSync(mark, "");
    } catch (error) {
      rethrowAssertion(error);
      // A member must start on a full disk. Its next start tries again.
      logger.warn("cannot record whether the directory is served securely", { mark, reason: errorMessage(error) });
    }
  }
}
