/**
 * The changes that outlast a restart, in a file of the store's directory. The operator's configuration
 * file is never written: it may be read-only, shared, or generated.
 *
 * PERSISTED: {"KEY": {"value": …, "configured": …}}, with values as GET /config shows them. `configured`
 * is what the file, a variable or a flag said when the change was made, and null if none did. If they
 * say something else at a start, the operator has edited them since, and that later word counts.
 */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { errorMessage, isJsonObject, type JsonObject, type Logger, rethrowAssertion } from "../../base/index.js";
import { replaceFile } from "../../base/os/index.js";
import { type Changes, type Configured, changedValues, ONLINE_FIELDS, parseChange } from "./changes.js";

const FILE = "online-config.json";

function configuredJson({ given, values }: Configured, key: string): unknown {
  const value = (values as Readonly<Record<string, unknown>>)[key];
  return given.has(key) ? ONLINE_FIELDS.get(key)?.toJson(value) : null;
}

/** Replaces the file as a whole, durably. Rejects with the error of the file system. */
export async function saveChanges(dataDir: string, configured: Configured, changes: Changes): Promise<void> {
  const records = [...changes].map(([key, value]) => [
    key,
    { value: ONLINE_FIELDS.get(key)?.toJson(value), configured: configuredJson(configured, key) },
  ]);
  await replaceFile(join(dataDir, FILE), `${JSON.stringify(Object.fromEntries(records), null, 2)}\n`);
}

async function readRecords(path: string, logger: Logger): Promise<JsonObject> {
  try {
    const records: unknown = JSON.parse(await readFile(path, "utf8"));
    if (isJsonObject(records)) return records;
    throw new Error("it does not contain a JSON object");
  } catch (error) {
    rethrowAssertion(error);
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") {
      logger.warn("saved config changes are not applied", { path, reason: errorMessage(error) });
    }
    return {};
  }
}

/** Returns the saved changes that still apply. None of them keeps a store from starting. */
export async function loadChanges(
  dataDir: string,
  configured: Configured,
  logger: Logger,
  isReadOnly = false,
): Promise<Changes> {
  const records = Object.entries(await readRecords(join(dataDir, FILE), logger));
  const changes = new Map<string, unknown>();
  const drop = (key: string, reason: string): void => {
    logger.warn("a saved config change is dropped", { key, reason });
    changes.delete(key);
  };
  for (const [key, record] of records) {
    const { configured: then, value = null } = isJsonObject(record) ? record : ({} as JsonObject);
    const parsed = parseChange(key, value);
    if (!parsed.ok) drop(key, parsed.error);
    else if (parsed.value === undefined) drop(key, "it has no value");
    else if (JSON.stringify(then) !== JSON.stringify(configuredJson(configured, key)))
      drop(key, "the configured value of this setting has been edited since");
    else changes.set(key, parsed.value);
  }
  // An edit of another key can contradict some changes: those that the problem names go first.
  for (let all = changedValues(configured, changes); !all.ok; all = changedValues(configured, changes)) {
    const reason = all.error.join("; ");
    const keys = [...changes.keys()];
    drop(keys.find((key) => reason.includes(key)) ?? (keys.at(-1) as string), reason);
  }
  if (changes.size < records.length && !isReadOnly) {
    // Otherwise a dropped change would return when the edit is undone.
    await saveChanges(dataDir, configured, changes).catch((error: unknown) => {
      rethrowAssertion(error);
      logger.warn("config changes cannot be saved", {}, error);
    });
  }
  return changes;
}
