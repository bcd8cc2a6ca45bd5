/**
 * The flags of `start`, `store` and `pd`, with TiKV's and PD's names: what they set and their help.
 */
import { existsSync } from "node:fs";
import { type Command, InvalidArgumentError, Option } from "commander";
import {
  DATA_DIR_DEFAULT,
  DATA_DIR_VARIABLE,
  type FlagValue,
  SECRET_FILE_VARIABLE,
  SECRET_VARIABLE,
} from "../base/config/index.js";
import { hasClusterSecret, isUnexpanded, SECRET_IN_PATH_TEXT, UNEXPANDED_TEXT } from "../base/index.js";
import type { SecretSource } from "../rpc/tls/index.js";
import { ListOption } from "./repeats.js";

/** The description of `rutile ctl`, for help that does not load it. */
export const CTL_DESCRIPTION = "read and write keys, make backups, and administer a cluster or a directory";

/** Where `up` keeps its data. */
export const UP_DIR_DEFAULT = `${DATA_DIR_DEFAULT}/up`;

/** With more, the ports of the stores would reach their status ports. */
export const STORES_MAX = 20;

/** Flags without a configuration key. Absent flags are undefined or false. */
export interface GeneralFlags {
  readonly config?: string;
  readonly dataDir?: string;
  readonly join?: readonly string[];
  readonly initialCluster?: string;
  readonly memory?: boolean;
  readonly portRetry?: boolean;
  readonly readyFile?: string;
  readonly stopWithStdin?: boolean;
  readonly configCheck?: boolean;
  readonly printDefaultConfig?: boolean;
}

interface KeyFlag {
  readonly flags: string;
  readonly key: string;
  readonly help: string;
  /** Whether the flag may be repeated. */
  readonly isList?: boolean;
  /** Makes the key's value of the flag's text, and of what the same flag has given before. */
  parse?(text: string, before?: FlagValue["value"]): FlagValue["value"];
}

const LOG_FLAGS: readonly KeyFlag[] = [
  {
    flags: "-L, --log-level <level>",
    key: "log.level",
    help: "debug, info, warn or error (default: info, or warn for start without a log file)",
  },
  { flags: "-f, --log-file <file>", key: "log.file.filename", help: "log file (default: stderr)" },
];

/** How stores keep keys: the same for all stores of a cluster. */
const KEY_MODE_FLAGS: readonly KeyFlag[] = [
  {
    flags: "--api-version <1|2>",
    key: "storage.api-version",
    parse: numberOf,
    help:
      "2 = raw pairs and transactions side by side, with TTLs (default: the " +
      "directory's setting, or 1 for a new directory)",
  },
  {
    flags: "--ttl",
    key: "storage.enable-ttl",
    help: "let raw pairs expire (default: the directory's setting, or off for a new directory)",
  },
];

const STORE_FLAGS: readonly KeyFlag[] = [
  {
    flags: "-A, --addr <host:port>",
    key: "server.addr",
    help: "gRPC address of the store (default: 127.0.0.1:20160; port 0 = any free port)",
  },
  {
    flags: "--advertise-addr <host:port>",
    key: "server.advertise-addr",
    help: "address advertised to clients (default: --addr)",
  },
  {
    flags: "--status-addr <host:port>",
    key: "server.status-addr",
    help: "HTTP address for status, metrics and config (default: 127.0.0.1:20180)",
  },
  {
    flags: "--advertise-status-addr <host:port>",
    key: "server.advertise-status-addr",
    help: "status address that PD reports to others (default: --status-addr)",
  },
  { flags: "--labels <k=v,...>", key: "server.labels", help: "location labels, zone=z1,host=h1" },
];

const ETCD_FLAG: KeyFlag = {
  flags: "--etcd-endpoints <urls>",
  key: "etcd.endpoints",
  isList: true,
  parse: moreEtcds,
  help: "keep PD's data in this external etcd, for failover between several PDs",
};

const ACCESS_FLAGS: readonly KeyFlag[] = [
  {
    flags: "--secret-file <file>",
    key: "security.secret-file",
    parse: pathOf,
    help: "admit only those who have the secret in this file (or in RUTILE_SECRET); see rutile secret",
  },
  {
    flags: "--insecure",
    key: "security.insecure",
    help: "serve everybody who can reach a port, without a secret or certificates (or RUTILE_INSECURE=1)",
  },
];

const HOST_FLAGS: readonly KeyFlag[] = [
  {
    flags: "--host <name>",
    key: "server.host",
    help: "name or IP by which others reach this host; sets all addresses, with their default ports",
  },
  {
    flags: "--certs <dir>",
    key: "security.certs-dir",
    help: "enable TLS with a directory written by `rutile cert`",
  },
  ...ACCESS_FLAGS,
];

const JOIN_FLAGS: readonly KeyFlag[] = [
  {
    flags: "--join <hosts>",
    key: "join",
    isList: true,
    parse: moreHosts,
    help: "hosts of the cluster to join, separated by commas; requires the etcd binary",
  },
  {
    flags: "--peer-urls <url>",
    key: "peer-urls",
    help: "listen URL for etcd peer traffic (default: the port after PD's)",
  },
  {
    flags: "--advertise-peer-urls <url>",
    key: "advertise-peer-urls",
    help: "peer URL advertised to the other etcd members (default: the peer port, at PD's advertised host)",
  },
];

/** The key flags of each command. */
const KEY_FLAGS = {
  up: [...ACCESS_FLAGS, ETCD_FLAG, ...KEY_MODE_FLAGS, ...LOG_FLAGS],
  start: [
    ...HOST_FLAGS,
    ...JOIN_FLAGS,
    {
      flags: "--pd-addr <host:port>",
      key: "client-urls",
      help: "address of PD (default: 127.0.0.1:2379; port 0 = any free port)",
    },
    {
      flags: "--advertise-client-urls <urls>",
      key: "advertise-client-urls",
      help: "URLs advertised to clients of PD (default: --pd-addr)",
    },
    ...STORE_FLAGS,
    ...KEY_MODE_FLAGS,
    ...LOG_FLAGS,
  ],
  store: [
    ...HOST_FLAGS,
    {
      flags: "--pd-endpoints <host:port,...>",
      key: "pd.endpoints",
      isList: true,
      parse: moreHosts,
      help: "PD to join (default: 127.0.0.1:2379)",
    },
    {
      flags: "-s, --data-dir <dir>",
      key: "storage.data-dir",
      help: "data directory (default: ./rutile-data/store)",
    },
    ...STORE_FLAGS,
    ...KEY_MODE_FLAGS,
    ...LOG_FLAGS,
  ],
  pd: [
    { flags: "--name <name>", key: "name", help: "name of this member (default: pd)" },
    {
      flags: "-s, --data-dir <dir>",
      key: "data-dir",
      help: "data directory of PD (default: ./rutile-data/pd)",
    },
    {
      flags: "--client-urls <url>",
      key: "client-urls",
      help: "listen URL of PD (default: http://127.0.0.1:2379; port 0 = any free port)",
    },
    {
      flags: "--advertise-client-urls <url>",
      key: "advertise-client-urls",
      help: "address advertised to clients (default: --client-urls)",
    },
    ...HOST_FLAGS,
    ...JOIN_FLAGS,
    {
      flags: "--initial-cluster <name=url,...>",
      key: "initial-cluster",
      help: "PDs that bootstrap a cluster together, with their peer URLs",
    },
    {
      flags: "--force-new-cluster",
      key: "force-new-cluster",
      help: "if there is no quorum, remove the other PDs and continue from this PD's data; pass it for one start only",
    },
    ETCD_FLAG,
    ...LOG_FLAGS,
  ],
} as const satisfies Record<string, readonly KeyFlag[]>;

/** Where commands with several members keep their data. */
const BASE_DIRS: Partial<Record<FlagSet, string>> = { start: DATA_DIR_DEFAULT, up: UP_DIR_DEFAULT };

function longName(flags: string): string {
  return /--[a-z-]+/.exec(flags)?.[0] as string;
}

/** What is no number stays text, which the key refuses. */
function numberOf(text: string): bigint | string {
  return /^\d{1,9}$/.test(text) ? BigInt(text) : text;
}

/** An empty flag comes from a variable that a script has not set. It must not bootstrap a cluster. */
function moreHosts(text: string, before: readonly string[] = []): readonly string[] {
  if (text.trim() !== "") return [...before, text];
  throw new InvalidArgumentError("The value is empty. List hosts of the cluster, or omit the flag.");
}

/** An empty flag keeps its meaning, which is that PD needs no external etcd. */
function moreEtcds(text: string, before: readonly string[] = []): readonly string[] {
  return text.trim() === "" ? before : [...before, ...text.split(",")];
}

/** Returns the parser of a flag that takes a number in this range. */
export function wholeNumber(min: number, max: number): (given: string) => number {
  return (given) => {
    const number = Number(given);
    if (/^\d{1,5}$/.test(given) && number >= min && number <= max) return number;
    throw new InvalidArgumentError(`Expected a whole number from ${min} to ${max}.`);
  };
}

export function pathOf(text: string): string {
  if (text.trim() !== "") return text;
  throw new InvalidArgumentError("Expected a path.");
}

/** Parses the name of a data directory. A shell does not expand the "~" of `--data-dir=~/data`. */
export function dataDirOf(text: string): string {
  if (hasClusterSecret(text)) throw new InvalidArgumentError(`Expected a directory, but ${SECRET_IN_PATH_TEXT}.`);
  if (isUnexpanded(text, existsSync)) throw new InvalidArgumentError(`Expected a directory, but ${UNEXPANDED_TEXT}.`);
  return pathOf(text);
}

/** Returns the secret of a command without a configuration, and how the user gave it. The flag wins. */
export function secretOf(secretFile: string | undefined): { source: SecretSource; name: string } | undefined {
  if (secretFile !== undefined) return { source: { secretFile }, name: "--secret-file" };
  const { [SECRET_FILE_VARIABLE]: file, [SECRET_VARIABLE]: secret } = process.env;
  if (file) return { source: { secretFile: file }, name: SECRET_FILE_VARIABLE };
  return secret ? { source: { secret }, name: SECRET_VARIABLE } : undefined;
}

/** The commands that have flags of their own. */
export type FlagSet = keyof typeof KEY_FLAGS;

/** Adds the flags of `role` and those that every server command has. */
export function addFlags(command: Command, role: FlagSet): void {
  const configHelp =
    "TOML file with TiKV's and PD's settings; variables such as RUTILE_LOG_LEVEL override it, flags override both";
  command.option("-C, --config <file>", configHelp, pathOf);
  const base = BASE_DIRS[role];
  if (base !== undefined) {
    const help = `root data directory (default: ${base}); each member has a subdirectory`;
    const option = new Option("-s, --data-dir <dir>", help).argParser(dataDirOf);
    // `up` takes no directory from a key, so the variable stands in for its flag.
    const hasVariable = role === "up" && Boolean(process.env[DATA_DIR_VARIABLE]);
    command.addOption(hasVariable ? option.env(DATA_DIR_VARIABLE) : option);
  }
  for (const { flags, help, isList = false, parse } of KEY_FLAGS[role] as readonly KeyFlag[]) {
    const option = isList ? new ListOption(flags, help) : new Option(flags, help);
    command.addOption(parse === undefined ? option : option.argParser(parse));
  }
  command
    .option("--memory", "keep all data in memory; nothing is written, nothing outlives the process")
    .option("--port-retry", "use the next free port if a port is in use")
    .option("--ready-file <file>", "write addresses as JSON to this file once requests are served", pathOf)
    .option("--stop-with-stdin", "stop when standard input ends, as with SIGTERM")
    .option("--config-check", "check the configuration and exit: 0 = valid, 1 = invalid")
    .option("--print-default-config", "print every setting with its default and exit");
}

/** Returns the values that flags gave to configuration keys. */
export function keyFlagValues(command: Command, role: FlagSet): FlagValue[] {
  const values: FlagValue[] = [];
  for (const { flags, key } of KEY_FLAGS[role]) {
    const flag = longName(flags);
    const option = command.options.find(({ long }) => long === flag);
    const value: FlagValue["value"] | undefined = option && command.getOptionValue(option.attributeName());
    if (value !== undefined) values.push({ flag, key, value });
  }
  return values;
}
