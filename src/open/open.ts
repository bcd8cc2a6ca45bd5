/** open(): the client of connect() with transactional keys only, on a cluster or on a directory. */
import { invalidValueText, TikvError, withoutSecrets } from "../base/index.js";
import { onceWithFiles } from "../base/os/index.js";
import { type Client, ClientError } from "../client/index.js";
import {
  CONNECT_OPTIONS,
  checkClientOptions,
  checkNodeVersion,
  connectClient,
  connectOptions,
  invalidArgument,
} from "../client/internal.js";
import { BackupThreads } from "./backup.js";
import { refuseBackupOfCluster } from "./backup_setting.js";
import { IN_MEMORY, type OpenOptions, type OpenTarget, type Place, placeOf } from "./target.js";
import { warnProgram } from "./warnings.js";

const OPEN_OPTIONS = [
  ...["config", "shared", "readOnly", "createIfMissing", "clock"],
  ...CONNECT_OPTIONS.filter((name) => !["pdEndpoints", "cf"].includes(name)),
];

/** Loaded on demand, so that a program that opens only clusters loads no server. */
const loadEmbedded = onceWithFiles(() => import("./embedded.js"));

/**
 * Returns a client whose keys are all transactional: single calls, batches and transactions see each other's writes. A
 * path runs the store inside this process, on the same directory that `rutile start --data-dir` serves. ":memory:" runs
 * the store inside this process without a disk. "rutile://host:2379" connects to a cluster. The client keeps the
 * process alive until close().
 */
export async function open(target: OpenTarget, options: OpenOptions = {}): Promise<Client> {
  checkNodeVersion();
  const place = placeOf(target);
  if (typeof options !== "object" || options === null) {
    throw invalidArgument(invalidValueText("the options", options, "an object"));
  }
  const { clock, config = {}, createIfMissing = true, readOnly = false, shared = false, ...ofClient } = options;
  checkClientOptions(ofClient, OPEN_OPTIONS);
  if (typeof config !== "object" || config === null || Array.isArray(config)) {
    const expected = 'an object such as { "gc.life-time": "1h" }';
    throw invalidArgument(invalidValueText("config", config, expected));
  }
  if (clock !== undefined) checkClock(clock, place);
  const how = { createIfMissing, readOnly, shared };
  for (const [name, given] of Object.entries(how)) {
    if (typeof given !== "boolean") throw invalidArgument(invalidValueText(name, given, "true or false"));
  }
  if ("cluster" in place) {
    refuseBackupOfCluster(config);
    const ofCluster = connectOptions(place.cluster, ofClient);
    const { pdEndpoints, tls } = ofCluster;
    const backups = new BackupThreads(async () => ({ pdEndpoints, tls }), config);
    return connectClient(ofCluster, { kind: "txn", backups, isReadOnly: readOnly });
  }
  if (place.isDoubtful) {
    const reason = "a directory of that name exists. Write ./ before it, or move it away if it was created by mistake";
    warnProgram("open() treats its target as a directory", {
      reason,
      target: withoutSecrets(place.path),
    });
  }
  const { openEmbedded } = await loadEmbedded().catch((error: unknown) => {
    if (!(error instanceof TikvError)) throw error;
    throw new ClientError(error.code, error.message, { remedy: "" });
  });
  return openEmbedded(place.path, config, { ...how, clock }, ofClient);
}

function checkClock(clock: unknown, place: Place): void {
  if (typeof clock !== "function")
    throw invalidArgument(invalidValueText("clock", clock, "a function such as () => Date.now()"));
  if ("path" in place && place.path === IN_MEMORY) return;
  const why = "a directory or a cluster would keep its timestamps";
  throw invalidArgument(`clock: only "${IN_MEMORY}" accepts a clock, because ${why}`);
}
