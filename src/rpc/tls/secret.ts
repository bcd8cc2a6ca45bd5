/**
 * The secret of a cluster, and the certificates that follow from it. Whoever has the secret derives the same
 * authority, so members and programs sign their own certificates and need no handshake of their own.
 *
 * PERSISTED, because users keep secrets and the certificates of their clients: the text of a secret, and the name and
 * key of its authority.
 */
import { createECDH, createHash, createPrivateKey, hkdfSync, randomBytes } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { rethrowAssertion, SECRET_PREFIX } from "../../base/index.js";
import { type Issued, issueAuthority, issueCertificate } from "./issue.js";
import { decodedFile, fail, fileProblem, type PemTexts } from "./pem.js";

/** One secret or, while it is replaced, several. The first signs, and all are trusted. "" or undefined = none. */
export interface SecretSource {
  readonly secret?: string | undefined;
  /** Has priority over `secret`. */
  readonly secretFile?: string | undefined;
}

/** The common name in the certificates of members, and of programs that have the secret. */
export const SERVER_NAME = "server";

const RANDOM_BYTES = 32;
/** They tell a secret from a password of the same length, and from a secret with a typing error. */
const CHECK_BYTES = 4;
const SECRETS_MAX = 4;
const FILE_BYTES_MAX = 4096;
/** The order of the curve P-256. */
const ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;
/** Nobody renews these certificates, and no wrong clock may lock a member out. Replacing the secret ends them. */
const ALWAYS = { from: new Date(0), until: new Date("9999-12-31T23:59:59Z") };

function textOf(random: Uint8Array): string {
  const check = createHash("sha256").update(random).digest().subarray(0, CHECK_BYTES);
  return SECRET_PREFIX + Buffer.concat([random, check]).toString("base64url");
}

function randomOf(secret: string): Buffer {
  return Buffer.from(secret.slice(SECRET_PREFIX.length), "base64url").subarray(0, RANDOM_BYTES);
}

export function newSecret(): string {
  return textOf(randomBytes(RANDOM_BYTES));
}

function readFile(place: string, path: string): string {
  let text: string | undefined;
  try {
    const found = statSync(path);
    if (found.isFile() && found.size <= FILE_BYTES_MAX) text = decodedFile(readFileSync(path));
  } catch (error) {
    rethrowAssertion(error);
    fail(`${place}: ${fileProblem(error)}; specify a file with the output of rutile secret`);
  }
  return text ?? fail(`${place}: this is not a small regular file; specify a file with the output of rutile secret`);
}

/** Returns at least one secret. `name` says how `source` was given. Throws RUTILE:Tls:Files, which quotes no text. */
export function readSecrets({ secret = "", secretFile }: SecretSource, name: string): readonly [string, ...string[]] {
  const place = secretFile ? `${name}: ${secretFile}` : name;
  const text = secretFile ? readFile(place, secretFile) : secret;
  // npm prints the script that it runs in lines that begin with ">".
  const [first, ...others] = new Set(text.replace(/^\s*[#>].*$/gm, "").match(/[^\s,"']+/g));
  if (first === undefined) fail(`${place}: there is no secret in it; rutile secret prints one`);
  if (others.length >= SECRETS_MAX) fail(`${place}: expected at most ${SECRETS_MAX} secrets; remove all other text`);
  for (const given of [first, ...others]) {
    const random = randomOf(given);
    if (random.length === RANDOM_BYTES && given === textOf(random)) continue;
    if (given.startsWith(SECRET_PREFIX)) fail(`${place}: a secret is cut off or has a wrong character; copy it again`);
    fail(`${place}: expected only the output of rutile secret; other text, such as a password, could be guessed`);
  }
  return [first, ...others];
}

/** Returns the authority of a valid secret. Its name and key are always the same, but not its serial number. */
export function authorityOf(secret: string): Issued {
  const derived = (purpose: string, bytes: number): string =>
    Buffer.from(hkdfSync("sha256", randomOf(secret), "rutile", purpose, bytes)).toString("hex");
  // The extra bytes make the remainder uniform. Source: FIPS 186-5, A.2.1.
  const scalar = (BigInt(`0x${derived("authority key", 48)}`) % (ORDER - 1n)) + 1n;
  const d = Buffer.from(scalar.toString(16).padStart(64, "0"), "hex");
  const curve = createECDH("prime256v1");
  curve.setPrivateKey(d);
  const point = curve.getPublicKey();
  const [x, y] = [point.toString("base64url", 1, 33), point.toString("base64url", 33)];
  const jwk = { kty: "EC", crv: "P-256", d: d.toString("base64url"), x, y };
  const key = createPrivateKey({ key: jwk, format: "jwk" }).export({ type: "pkcs8", format: "pem" }) as string;
  return issueAuthority({ name: `Rutile CA ${derived("authority name", 8)}`, key, ...ALWAYS });
}

/** Signs the certificate of one member or program, again whenever its secrets change. */
export class SecretSigner {
  private authorities = new Map<string, Issued>();
  /** It is kept, so that etcd, which reads the certificate and the key from two files, never finds a wrong pair. */
  private key: string | undefined;

  /** `hosts` are the names under which clients without the secret reach a member. */
  constructor(private readonly hosts: readonly string[]) {}

  /** `ca` stays the same text for the same secrets in any order, because a new text restarts etcd. */
  sign(secrets: readonly [string, ...string[]]): PemTexts {
    const known = this.authorities;
    this.authorities = new Map(secrets.toSorted().map((it) => [it, known.get(it) ?? authorityOf(it)]));
    const own = { name: SERVER_NAME, hosts: this.hosts, key: this.key, ...ALWAYS };
    const { cert, key } = issueCertificate(this.authorities.get(secrets[0]) as Issued, own);
    this.key = key;
    return { ca: [...this.authorities.values()].map((it) => it.cert).join(""), cert, key, until: undefined };
  }
}
