/**
 * The secret and the certificates that a server makes for itself. They lie in the user's configuration folder, because
 * a copy of a data directory must admit nobody.
 *
 * PERSISTED: in that folder, the file `secret`, and `tls-HASH` for each directory of `rutile up --tls`.
 */
import { hash } from "node:crypto";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { type Loaded, type Role, tlsPaths } from "../base/config/index.js";
import { errorMessage, rethrowAssertion, TikvError } from "../base/index.js";
import { checkPrivate, hasTcpTable, userConfigFolder } from "../base/os/index.js";

function privateFolder(): string {
  const folder = userConfigFolder();
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  checkPrivate(folder);
  return folder;
}

/** Returns the path of the user's own secret. The file exists once a server has needed it. */
export function ownSecretPath(): string {
  return join(userConfigFolder(), "secret");
}

async function ownSecretFile(): Promise<string> {
  const { newSecret } = await import("../rpc/tls/index.js");
  privateFolder();
  const path = ownSecretPath();
  try {
    writeFileSync(path, `${newSecret()}\n`, { flag: "wx", mode: 0o600, flush: true });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
  }
  return path;
}

/**
 * Returns `config` with the user's own secret if nothing else would keep other users from its loopback ports. All
 * members of one user get the same secret, so they work together. Throws RUTILE:Start:Insecure.
 */
export async function withOwnSecret<R extends Role>(config: Loaded<R>): Promise<Loaded<R>> {
  const { values } = config as Loaded<Role>;
  if (values["security.insecure"] || tlsPaths(values) !== undefined || hasTcpTable()) return config;
  try {
    return { ...config, values: { ...config.values, "security.secret-file": await ownSecretFile() } };
  } catch (cause) {
    rethrowAssertion(cause);
    const what = `this system cannot tell local users apart, and no secret can be kept: ${errorMessage(cause)}`;
    const how = "give --secret-file or RUTILE_SECRET (see rutile secret), or --insecure to let everybody in";
    throw new TikvError("RUTILE:Start:Insecure", `${what}; ${how}`, { cause });
  }
}

/** Returns the folder for the certificates of `rutile up --tls` on `dataDir`. It may not exist yet. */
export function certificateFolderOf(dataDir: string): string {
  return join(userConfigFolder(), `tls-${hash("sha256", resolve(dataDir)).slice(0, 16)}`);
}

/**
 * Prepares that folder, and deletes the certificates that versions up to 0.8.0 kept with the data. Their CA is not
 * used again, because every copy of the directory has its key. Returns whether there were any.
 */
export function claimCertificateFolder(dataDir: string): boolean {
  privateFolder();
  const old = join(dataDir, "tls");
  if (!existsSync(join(old, "ca-key.pem"))) return false;
  rmSync(old, { recursive: true });
  return true;
}
