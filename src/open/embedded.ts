/** Clients of a store that runs in a thread of this process, or of the one that shares its directory. */
import { errorMessage, TikvError } from "../base/index.js";
import { type Client, ClientError, type ConnectOptions } from "../client/index.js";
import { checkedOptions, connectInside } from "../client/internal.js";
import { type Attachment, type AttachRequest, attachStore } from "./attach.js";
import { BackupThreads } from "./backup.js";
import type { OpenOptions } from "./target.js";

type Keys = NonNullable<OpenOptions["config"]>;

/** The keys of the configuration for which the option apiVersion stands. */
const MODE_KEYS: Readonly<Record<string, Keys>> = {
  V1: { "storage.api-version": 1 },
  V2: { "storage.api-version": 2 },
};

/** Returns a client of the node on `path`, which it starts unless this process runs it already. */
export async function openEmbedded(
  path: string,
  config: Keys,
  how: Omit<AttachRequest, "keys" | "log" | "path">,
  options: ConnectOptions,
): Promise<Client> {
  const { log } = checkedOptions(options);
  const keys = { ...MODE_KEYS[options.apiVersion ?? "auto"], ...config };
  let hold: Attachment | undefined;
  try {
    hold = await attachStore({ path, keys, log, ...how }, options);
    const store = {
      backups: new BackupThreads(hold.backupSource, config),
      isReadOnly: how.readOnly,
      ...hold,
    };
    return await connectInside(hold.link, hold.keyMode, options, store);
  } catch (error) {
    await hold?.release();
    if (error instanceof ClientError || !(error instanceof TikvError)) throw error;
    throw new ClientError(error.code, errorMessage(error), { cause: error, remedy: "" });
  }
}
