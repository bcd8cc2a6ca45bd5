/**
 * A folder with the certificates of a small cluster: an authority, one certificate for all servers, one
 * for each client. Writing it again renews the certificates; authority and private keys stay, so
 * nothing has to be handed out again, and a running process never sees a pair that does not fit.
 */

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { DAY_MS, errorMessage, TikvError } from "../base/index.js";
import { makeDirectory, replaceFileSync } from "../base/os/index.js";
import {
  authorityOf,
  type Issued,
  issueAuthority,
  issueCertificate,
  readPemTexts,
  SERVER_NAME,
} from "../rpc/tls/index.js";

export interface FolderOptions {
  readonly dir: string;
  /** Names and IP addresses of all servers. */
  readonly hosts: readonly string[];
  /** Clients that get a certificate; each is its common name and the name of its files. */
  readonly clients: readonly string[];
  /** How long the certificates are valid. */
  readonly days: number;
  /** If given, the first is the authority, all are trusted, and only clients get certificates. */
  readonly secrets?: readonly [string, ...string[]] | undefined;
}

const AUTHORITY_NAME = "ca";
const AUTHORITY_DAYS = 3650;
/** For machines whose clocks differ. */
const EARLIER_MS = 3_600_000;

const certFile = (dir: string, name: string): string => join(dir, `${name}.pem`);
const keyFile = (dir: string, name: string): string => join(dir, `${name}-key.pem`);

/** What a process or client is configured with. */
export interface CertificatePaths {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** Returns the paths for a process or client named `name`. */
export function pathsIn(dir: string, name: string): CertificatePaths {
  return { ca: certFile(dir, AUTHORITY_NAME), cert: certFile(dir, name), key: keyFile(dir, name) };
}

/** Writes a file that only this user reads, all at once. */
function writeSecret(path: string, text: string): void {
  replaceFileSync(path, text, { mode: 0o600, isShared: true, takesAnyFolder: true });
}

function validFor(days: number): { readonly from: Date; readonly until: Date } {
  const now = Date.now();
  return { from: new Date(now - EARLIER_MS), until: new Date(now + days * DAY_MS) };
}

function authorityIn(dir: string): Issued {
  const [cert, key] = [certFile(dir, AUTHORITY_NAME), keyFile(dir, AUTHORITY_NAME)];
  if (existsSync(cert) && !existsSync(key)) {
    const how = "put it back or, if a secret made these certificates, pass --secret-file or set RUTILE_SECRET";
    throw new TikvError("RUTILE:Tls:Files", `the authority's key ${key} is missing; ${how}`);
  }
  if (existsSync(key)) {
    const texts = readPemTexts({ cert, key }, { ca: "", cert: "the authority", key: "its key" });
    return { cert: texts.cert as string, key: texts.key as string };
  }
  // Two authorities with one name would be mistaken for each other.
  const name = `Rutile CA ${Date.now().toString(36)}`;
  const made = issueAuthority({ name, ...validFor(AUTHORITY_DAYS) });
  writeSecret(key, made.key);
  writeSecret(cert, made.cert);
  return made;
}

/** Writes the authorities of `secrets`, but not their keys, and returns the first. */
function authorityOfSecrets(dir: string, secrets: readonly string[]): Issued {
  if (existsSync(keyFile(dir, AUTHORITY_NAME))) {
    throw new TikvError(
      "RUTILE:Tls:Files",
      `${dir} has its own CA, which the secret would replace; choose another --dir`,
    );
  }
  const authorities = secrets.map(authorityOf);
  writeSecret(certFile(dir, AUTHORITY_NAME), authorities.map(({ cert }) => cert).join(""));
  return authorities[0] as Issued;
}

/** Writes or renews the certificates. Throws RUTILE:Tls:Files. */
export function writeCertificates({ clients, days, dir, hosts, secrets }: FolderOptions): void {
  try {
    makeDirectory(dir);
    const authority = secrets === undefined ? authorityIn(dir) : authorityOfSecrets(dir, secrets);
    for (const name of new Set(secrets === undefined ? [SERVER_NAME, ...clients] : clients)) {
      const path = keyFile(dir, name);
      const key = existsSync(path) ? readFileSync(path, "utf8") : undefined;
      const own = name === SERVER_NAME ? hosts : [];
      const issued = issueCertificate(authority, { name, hosts: own, key, ...validFor(days) });
      if (key === undefined) writeSecret(path, issued.key);
      writeSecret(certFile(dir, name), issued.cert);
    }
  } catch (error) {
    if (error instanceof TikvError) throw error;
    const text = `cannot write certificates to ${dir}: ${errorMessage(error)}`;
    throw new TikvError("RUTILE:Tls:Files", text, { cause: error });
  }
}
