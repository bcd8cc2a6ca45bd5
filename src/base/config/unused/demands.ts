/**
 * Keys that Rutile does not use, and on which secrecy, durability or membership depends. A warning is
 * too little for those: whoever sets one relies on it. `src/node/demands.ts` refuses the start.
 */
import type { TomlValue } from "../schema.js";
import { type Problem, showValue } from "../toml.js";

export type Member = "pd" | "store";

/** A key that was given, and that the command has no field for. */
export interface UnusedKey {
  readonly key: string;
  readonly value: TomlValue;
  readonly where: string;
}

/** Something that a configuration asks for and does not get. Its text ends with advice. */
export interface UnmetDemand extends Problem {
  readonly members: readonly Member[];
  /** Such a demand means nothing to a member in memory. */
  readonly isAboutFiles: boolean;
}

/** The keys by which a demand can be met in Rutile's way. */
interface OwnWays {
  readonly [key: string]: unknown;
  readonly "etcd.endpoints"?: readonly string[];
  readonly join?: readonly string[];
  readonly "security.cacert-path"?: string;
}

interface Lack extends Omit<UnmetDemand, "where"> {
  /** For each key, whether a value asks for what is lacking. It gets the value as `plainText`. */
  readonly keys: Readonly<Record<string, (value: string) => boolean>>;
  readonly isMetBy?: readonly ("etcd.endpoints" | "join" | "security.cacert-path")[];
}

const isSet = (value: string): boolean => value !== "";
const isNot = (usual: string) => (value: string) => isSet(value) && value !== usual;
/** Older files give RocksDB's number of the mode. */
const isAbsolute = (mode: string): boolean => mode === "1" || mode.startsWith("absolute");

const LACKS: readonly Lack[] = [
  {
    keys: {
      "security.encryption.data-encryption-method": isNot("plaintext"),
      "security.encryption.master-key.type": isNot("plaintext"),
      "security.cipher-file": isSet,
    },
    members: ["pd", "store"],
    isAboutFiles: true,
    text: "Rutile writes its files in plain text; put the directory on an encrypted volume, and remove the setting",
  },
  {
    keys: { "security.cert-allowed-san": isSet },
    members: ["pd", "store"],
    isAboutFiles: false,
    text:
      "Rutile does not check the alternative names of clients; " +
      "list their common names in security.cert-allowed-cn instead",
  },
  {
    keys: { "security.ca-path": isSet },
    members: ["pd"],
    isAboutFiles: false,
    isMetBy: ["security.cacert-path"],
    text: "that is a store's setting, and PD accepts clients without a certificate; set security.cacert-path",
  },
  {
    keys: {
      "rocksdb.wal-dir": isSet,
      "raftdb.wal-dir": isSet,
      "raftstore.raftdb-path": isSet,
      "raft-engine.dir": isSet,
    },
    members: ["store"],
    isAboutFiles: true,
    text: "Rutile keeps its logs with the data; put --data-dir on a disk that suits both, and remove the setting",
  },
  {
    keys: {
      "rocksdb.wal-recovery-mode": isAbsolute,
      "raftdb.wal-recovery-mode": isAbsolute,
      "raft-engine.recovery-mode": isAbsolute,
    },
    members: ["store"],
    isAboutFiles: true,
    text: "Rutile starts even if a crash has torn the last write in the log; remove the setting if that is enough",
  },
  {
    keys: { "rocksdb.create-if-missing": isNot("true"), "raftdb.create-if-missing": isNot("true") },
    members: ["store"],
    isAboutFiles: true,
    text: "Rutile creates a database if none exists; check --data-dir, and remove the setting",
  },
  {
    keys: { "replication-mode.replication-mode": isNot("majority") },
    members: ["pd"],
    isAboutFiles: false,
    text:
      "Rutile acknowledges a write once any majority has it; spread the replicas over three " +
      "sites with replication.location-labels, and remove the setting",
  },
  {
    keys: { "replication.strictly-match-label": isNot("false") },
    members: ["pd"],
    isAboutFiles: false,
    text:
      "Rutile accepts this setting only at runtime; remove the setting, and run " +
      "rutile ctl config set replication.strictly-match-label=true",
  },
  {
    keys: { "initial-cluster-state": isNot("new") },
    members: ["pd"],
    isAboutFiles: false,
    isMetBy: ["etcd.endpoints", "join"],
    text: "a PD that was added by hand would bootstrap its own cluster; start it with --join instead",
  },
];

export const DEMANDING_KEYS: readonly string[] = LACKS.flatMap(({ keys }) => Object.keys(keys));

/** These keys have no schema, so a value may be of any type. */
function plainText(value: TomlValue): string {
  if (Array.isArray(value)) return value.map(plainText).join();
  return (typeof value === "object" ? showValue(value) : `${value}`).trim().toLowerCase();
}

/** Returns what `unused` asks of `members` in vain. Of two values for a key, the later one counts. */
export function unmetDemands(unused: readonly UnusedKey[], members: readonly Member[], values: OwnWays): UnmetDemand[] {
  const given = new Map(unused.map((entry) => [entry.key, entry]));
  return LACKS.flatMap(({ isMetBy, keys, ...lack }) => {
    const isMet = isMetBy?.some((key) => (values[key]?.length ?? 0) > 0) === true;
    if (isMet || !lack.members.some((member) => members.includes(member))) return [];
    return Object.entries(keys).flatMap(([key, asks]) => {
      const entry = given.get(key);
      if (entry === undefined || !asks(plainText(entry.value))) return [];
      const text = `${key}: given ${showValue(entry.value)}, but ${lack.text}`;
      return [{ ...lack, where: entry.where, text }];
    });
  });
}
