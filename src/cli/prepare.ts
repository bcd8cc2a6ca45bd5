/**
 * What `start`, `store` and `pd` share before they run: reading the configuration, printing it or
 * its problems.
 */
import { existsSync } from "node:fs";
import type { Command } from "commander";
import {
  DATA_DIR_VARIABLE,
  defaultsOf,
  type FlagValue,
  formatProblem,
  type Loaded,
  loadConfig,
  openAddresses,
  type PdConfig,
  printConfig,
  ROLE_FIELDS,
  type Role,
  type TikvConfig,
  tlsPaths,
} from "../base/config/index.js";
import { errorMessage, rethrowAssertion, withoutSecrets } from "../base/index.js";
import { shellWord } from "../base/os/index.js";
import { backupLocation, readBackupKey } from "../engine/external_storage/index.js";
import type { RunOptions } from "../node/index.js";
import { EXIT, exitFailed, exitRemoved, hideKeysOnExit } from "./exit.js";
import { type FlagSet, type GeneralFlags, keyFlagValues } from "./flags.js";
import { withOwnSecret } from "./own_keys.js";
import { readyBlock } from "./ready_block.js";

/**
 * Returns the configuration of a command, or undefined when the command is done: it printed the
 * defaults, checked the configuration, or found problems (exit code 1). `flagSet` names the command
 * whose flags it has; `moreFlags` are values of flags that set keys in their own way.
 */
export async function prepare<R extends Role>(
  command: Command,
  role: R,
  flagSet: FlagSet = role,
  moreFlags: readonly FlagValue[] = [],
): Promise<Loaded<R> | undefined> {
  const flags: GeneralFlags = command.opts();
  if (flags.printDefaultConfig) {
    const fields = ROLE_FIELDS[role];
    process.stdout.write(printConfig(fields, defaultsOf(fields)));
    return undefined;
  }
  const flagValues = [...keyFlagValues(command, flagSet), ...moreFlags];
  // For `up` this variable is the flag --data-dir (flags.ts).
  const variables = { ...process.env, ...(flagSet === "up" && { [DATA_DIR_VARIABLE]: "" }) };
  const loaded = loadConfig(role, flags.config, flagValues, variables);
  const warnings = loaded.ok ? loaded.config.warnings : loaded.warnings;
  for (const warning of warnings) console.error(`rutile: warning: ${formatProblem(warning)}`);
  if (!loaded.ok) {
    for (const problem of loaded.problems) console.error(`rutile: ${formatProblem(problem)}`);
    process.exitCode = EXIT.failed;
    return undefined;
  }
  const { values } = loaded.config as Loaded<Role>;
  // `up` chooses its own addresses, on loopback.
  const open = flagSet === "up" ? [] : openAddresses(values);
  if (open.length > 0) {
    console.error(openPortsText(open, command));
    process.exitCode = EXIT.failed;
    return undefined;
  }
  if (flags.configCheck) {
    const problems = [...(await secretProblems(values)), ...backupProblems(values)];
    for (const problem of problems) console.error(`rutile: ${problem}`);
    if (problems.length > 0) {
      process.exitCode = EXIT.failed;
      return undefined;
    }
    // The check may run on another machine than the member, so it does not look at directories.
    const { unmet } = loaded.config;
    for (const demand of unmet) console.error(`rutile: warning: ${formatProblem(demand)}`);
    const limit = unmet.length > 0 ? " only for an existing data directory; a new directory is refused" : "";
    console.log(`rutile: the configuration is valid${limit}`);
    return undefined;
  }
  if (values["security.redact-info-log"]) hideKeysOnExit();
  return withOwnSecret(loaded.config);
}

function openPortsText(addresses: readonly string[], command: Command): string {
  const words = process.argv.slice(process.argv.indexOf(command.name())).map((word) => shellWord(withoutSecrets(word)));
  return [
    `rutile: anybody who reaches ${addresses.join(", ")} could read and change all data. Secure the cluster:`,
    "  rutile secret > secret    # only if the cluster has no secret yet; copy the file to each host",
    `  rutile ${words.join(" ")} --secret-file secret`,
    "Programs then open rutile://SECRET@HOST. To stay without a secret, as a host of a running cluster that has none",
    "must, pass --insecure or set RUTILE_INSECURE=1.",
  ].join("\n");
}

function problemOf(prefix: string, check: () => unknown): string[] {
  try {
    check();
    return [];
  } catch (error) {
    rethrowAssertion(error);
    return [prefix + errorMessage(error)];
  }
}

/** Returns what a start would refuse about the secret. Its file may exist only on the member's machine. */
async function secretProblems(values: PdConfig | TikvConfig): Promise<string[]> {
  const tls = tlsPaths(values);
  if (tls === undefined || !(tls.files.secret || existsSync(tls.files.secretFile ?? ""))) return [];
  const { readSecrets } = await import("../rpc/tls/index.js");
  return problemOf("", () => readSecrets(tls.files, tls.names.secret));
}

/** Returns what a start would refuse about a continuous backup. It sends no request. */
function backupProblems(values: object): string[] {
  const { "backup.continuous": target = "", "backup.key-path": keyPath }: Partial<PdConfig> = values;
  if (target.trim() === "") return [];
  return [
    ...problemOf("backup.continuous: ", () => backupLocation(target.trim())),
    ...(keyPath ? problemOf("", () => readBackupKey(keyPath, "backup.key-path")) : []),
  ];
}

/** Returns the options that the flags of `command` set beside configuration keys. */
export function runOptions(command: Command): RunOptions {
  const flags: GeneralFlags = command.opts();
  return {
    memory: flags.memory ?? false,
    portRetry: flags.portRetry ?? false,
    readyFile: flags.readyFile,
    stopWithStdin: flags.stopWithStdin ?? false,
    joinsByFlag: (flags.join ?? flags.initialCluster) !== undefined,
    onReady: (info, seconds) => console.log(readyBlock(info, seconds)),
    onFatal: exitFailed,
    onRemoved: exitRemoved,
  };
}
