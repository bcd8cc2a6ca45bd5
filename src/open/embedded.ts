/** Creates the client of a directory, whose store runs in a thread of this process or in another process. */
import { errorMessage, TikvError } from "../base/index.js";
import { type Client, ClientError, type ConnectOptions } from "../client/index.js";
import { checkedOptions, connectClient } from "../client/internal.js";
import { LINK_ENDPOINTS } from "../rpc/link/index.js";
import { type Attachment, type AttachRequest, attachStore } from "./attach.js";
import { BackupThreads } from "./backup.js";
import type { OpenOptions } from "./target.js";

type Keys = NonNullable<OpenOptions["config"]>;

/** The configuration keys that the option apiVersion sets. */
const MODE_KEYS: Readonly<Record<string, Keys>> = {
  V1: { "storage.api-version": 1 },
  V2: { "storage.api-version": 2 },
};

/** Returns a client of the node on `path`. Starts the node unless it is already running. */
export async function openEmbedded(
  path: string,
  config: Keys,
  how: Omit<AttachRequest, "keys" | "log" | "path">,
  options: ConnectOptions,
): Promise<Client> {
  const { log } = checkedOptions(options);
  const keys = { ...MODE_KEYS[options.apiVersion ?? "auto"], ...config };
  let attachment: Attachment | undefined;
  try {
    attachment = await attachStore({ path, keys, log, ...how }, options);
    const { keyMode: apiVersion, link, stampsWrites } = attachment;
    const backups = new BackupThreads(attachment.backupSource, config);
    return await connectClient(
      { ...options, pdEndpoints: LINK_ENDPOINTS, apiVersion, tls: undefined },
      { kind: "txn", link, stampsWrites, store: attachment, backups, isReadOnly: how.readOnly },
    );
  } catch (error) {
    await attachment?.release();
    if (error instanceof ClientError || !(error instanceof TikvError)) throw error;
    throw new ClientError(error.code, errorMessage(error), { cause: error, remedy: "" });
  }
}
