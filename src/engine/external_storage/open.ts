/** Opens the storage that a request names, if the store's configuration allows it. */
import { isAbsolute } from "node:path";
import { type AllowedStorage, allowedPath, checkEndpoint } from "./allowed.js";
import { notAllowed } from "./errors.js";
import { LocalStorage } from "./local.js";
import { S3Storage } from "./s3.js";
import { endpointOf } from "./s3_requests.js";
import type { ExternalStorage, StorageLocation } from "./types.js";
import { checkIsPath } from "./url.js";

const nothing = async (): Promise<undefined> => undefined;

const NOOP: ExternalStorage = {
  placeOf: (name) => `noop://${name}`,
  create: async () => ({ write: nothing, finish: nothing, abort: nothing }),
  open: nothing,
};

/** It touches nothing yet. `signal` ends requests that are under way. */
export async function openStorage(
  location: StorageLocation,
  allowed: AllowedStorage,
  signal?: AbortSignal,
): Promise<ExternalStorage> {
  if (location.kind === "noop") return NOOP;
  if (location.kind === "s3") {
    checkEndpoint(endpointOf(location), allowed);
    return new S3Storage(location, { signal });
  }
  checkIsPath(location.path);
  if (!isAbsolute(location.path)) {
    const example = "local:///backups/monday";
    throw notAllowed(`${JSON.stringify(location.path)} is not an absolute path like ${example}`);
  }
  await allowedPath(location.path, allowed);
  return new LocalStorage(location.path, allowed);
}
