/**
 * Keeps a directory from being served with less protection than before, as would happen when a variable or --config is
 * missing at a restart.
 *
 * PERSISTED: the empty files RUTILE_SECURE, RUTILE_ACCESS_RULES and RUTILE_ALLOWED_CN, in the directory of PD and in
 * that of a store.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { checksClients, hasChosenSecurity, hasOwnSecret, type Loaded, variableOf } from "../../base/config/index.js";
import { errorMessage, type Logger, rethrowAssertion, TikvError } from "../../base/index.js";
import { replaceFileSync } from "../../base/os/index.js";

type Config = Loaded<"pd"> | Loaded<"store">;

interface Protection {
  readonly markFile: string;
  /** Follows "was served with". */
  readonly name: string;
  readonly advice: string;
  isOn(config: Config): boolean;
  /** Whether the user has said either that it applies or that it does not. */
  isDecided(config: Config): boolean;
}

function listOf(key: "security.access-rules" | "security.cert-allowed-cn", markFile: string): Protection {
  return {
    markFile,
    name: key,
    advice: `give it again, as with --config, or start once with ${variableOf(key)}='[]' to lift that restriction`,
    isOn: ({ values }) => values[key].length > 0,
    isDecided: ({ given, values }) => given.has(key) || values["security.insecure"],
  };
}

const PROTECTIONS: readonly Protection[] = [
  {
    markFile: "RUTILE_SECURE",
    name: "a secret or certificates",
    advice:
      "give --secret-file, RUTILE_SECRET or the certificates again, or start once with --insecure to let everybody in",
    isOn: (config) => checksClients(config.values) && !hasOwnSecret(config),
    isDecided: (config) => hasChosenSecurity(config.values) && !hasOwnSecret(config),
  },
  listOf("security.access-rules", "RUTILE_ACCESS_RULES"),
  listOf("security.cert-allowed-cn", "RUTILE_ALLOWED_CN"),
];

/** Call it before any port opens. A member in memory has the directory "". Throws RUTILE:Start:Insecure. */
export function refuseLostSecurity(config: Config, dirs: readonly string[]): void {
  for (const { advice, isDecided, markFile, name } of PROTECTIONS) {
    const marked = dirs.find((dir) => dir !== "" && existsSync(join(dir, markFile)));
    if (marked === undefined || isDecided(config)) continue;
    throw new TikvError(
      "RUTILE:Start:Insecure",
      `${marked} was served with ${name}, which this start lacks; ${advice}`,
    );
  }
}

/** Call it once the members have created their directories. */
export function rememberSecurity(config: Config, dirs: readonly string[], logger: Logger): void {
  for (const dir of dirs.filter(existsSync)) {
    for (const { isOn, markFile, name } of PROTECTIONS) {
      const mark = join(dir, markFile);
      if (isOn(config) === existsSync(mark)) continue;
      try {
        if (isOn(config)) replaceFileSync(mark, "");
        else {
          rmSync(mark);
          logger.warn("the directory is served with less protection than before", { dir, without: name });
        }
      } catch (error) {
        rethrowAssertion(error);
        // A member must start on a full disk. Its next start tries again.
        logger.warn("cannot record whether the directory is served securely", { mark, reason: errorMessage(error) });
      }
    }
  }
}
