/**
 * Reads certificates and keys, from a path or as PEM text, and says what is wrong with them: where it
 * was configured, which file, what to do. Texts of OpenSSL such as "no start line" name none of these.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { errorMessage, TikvError } from "../../base/index.js";
import { objectId, sequence } from "./der.js";
import { CLIENT_AUTH, SERVER_AUTH } from "./issue.js";

/** Each is a path or PEM text; "" or undefined = none. */
export interface TlsFiles {
  /** Certificates of the authorities that sign the other side's certificate. */
  readonly ca?: string | undefined;
  /** This side's certificate; those between it and the authority may follow. */
  readonly cert?: string | undefined;
  /** The private key of `cert`, not encrypted. */
  readonly key?: string | undefined;
}

type Part = keyof TlsFiles;

/** How the user wrote each part: configuration keys, flags or options. */
export type TlsNames = Readonly<Record<Part, string>> & { readonly secret?: string | undefined };

/** PEM texts that fit together. */
export interface PemTexts {
  readonly ca: string | undefined;
  readonly cert: string | undefined;
  readonly key: string | undefined;
  /** The last moment at which all certificates are valid, and the part that then ends. */
  readonly until: { readonly date: Date; readonly what: string } | undefined;
}

const PEM_START = "-----BEGIN ";
const CERTIFICATE = /-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----[\s\S]*?-----END [A-Z0-9 ]+-----/g;
const CERTIFICATE_START = /^-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----/gm;
const KEY = /-----BEGIN (?:[A-Z0-9]+ )*PRIVATE KEY-----/;
const ENCRYPTED = /-----BEGIN ENCRYPTED PRIVATE KEY-----|Proc-Type: 4,ENCRYPTED/;
/** The first byte of DER's outermost sequence, and of PKCS #12. */
const DER_SEQUENCE = 0x30;

const FILE_PROBLEMS: Readonly<Record<string, string>> = {
  ENOENT: "there is no such file",
  EACCES: "this user may not read it",
  EISDIR: "it is a directory",
};

export function fail(text: string, cause?: unknown): never {
  throw new TikvError("RUTILE:Tls:Files", text, { cause });
}

/** Returns why a file cannot be read. The error itself is not passed on, because its path may be a secret. */
export function fileProblem(error: unknown): string {
  return FILE_PROBLEMS[(error as NodeJS.ErrnoException).code ?? ""] ?? errorMessage(error);
}

/** PowerShell writes redirected output as UTF-16. */
export function decodedFile(bytes: Buffer): string {
  return bytes.toString(bytes[0] === 0xff && bytes[1] === 0xfe ? "utf16le" : "utf8");
}

/** Returns whether `given` is PEM text; otherwise it is a path. */
export function isText(given: string): boolean {
  return given.includes(PEM_START);
}

/** Returns how messages name a part: its option, and its file if it has one. */
function placeOf(name: string, given: string): string {
  return isText(given) ? name : `${name}: ${given}`;
}

/** Returns PEM text with "\n" and without what editors put before it. */
function readPem(name: string, given: string): string {
  if (isText(given)) return given.replace(/\r\n?/g, "\n");
  let bytes: Buffer;
  try {
    bytes = readFileSync(given);
  } catch (error) {
    fail(`${placeOf(name, given)}: ${fileProblem(error)}`);
  }
  const text = decodedFile(bytes);
  if (isText(text)) return text.slice(text.indexOf(PEM_START)).replace(/\r\n?/g, "\n");
  const why =
    bytes.length === 0
      ? "the file is empty"
      : bytes[0] === DER_SEQUENCE
        ? "the file is binary (DER or PKCS #12), expected PEM; openssl x509, pkey or pkcs12 converts it"
        : `the file is not PEM: it has no line "${PEM_START}…"`;
  fail(`${placeOf(name, given)}: ${why}`);
}

function readCertificates(name: string, given: string): readonly X509Certificate[] {
  const text = readPem(name, given);
  const place = placeOf(name, given);
  const found = text.match(CERTIFICATE) ?? [];
  if (found.length === 0) {
    const isKey = KEY.test(text);
    fail(`${place}: expected a certificate, found ${isKey ? "a private key" : "another PEM block"}`);
  }
  // A file that is being written may end in the middle of a chain.
  if ((text.match(CERTIFICATE_START) ?? []).length > found.length) {
    fail(`${place}: a certificate is cut off: it has no line "-----END CERTIFICATE-----"`);
  }
  return found.map((block, index) => {
    try {
      return new X509Certificate(block);
    } catch (error) {
      const which = found.length === 1 ? "the certificate" : `certificate ${index + 1}`;
      return fail(`${place}: ${which} is damaged (${errorMessage(error)})`, error);
    }
  });
}

function readKey(name: string, given: string): { readonly text: string; readonly key: KeyObject } {
  const text = readPem(name, given);
  const place = placeOf(name, given);
  if (ENCRYPTED.test(text)) {
    fail(
      `${place}: the private key is encrypted, and its password cannot be entered ` +
        "here; openssl pkey -in FILE -out NEW writes it without one",
    );
  }
  if (!KEY.test(text)) fail(`${place}: expected a private key, found a certificate or another block`);
  try {
    return { text, key: createPrivateKey(text) };
  } catch (error) {
    return fail(`${place}: the private key is damaged (${errorMessage(error)})`, error);
  }
}

const pemOf = (certificates: readonly X509Certificate[]): string => certificates.map(String).join("");

/** What OpenSSL reads after a certificate as "trusted to sign for servers and clients". */
const TRUST_SETTINGS = sequence(sequence(objectId(SERVER_AUTH), objectId(CLIENT_AUTH)));

/**
 * Returns the authorities as PEM. OpenSSL follows a chain up to a certificate that signs itself, unless it
 * meets one that is marked as trusted. So an intermediate authority whose root is not in the file gets
 * that mark, and is trusted as Go's clients and etcd trust it: for what it has signed, and no more.
 */
function trustedPemOf(authorities: readonly X509Certificate[]): string {
  const blocks = authorities.map((authority) => {
    const hasIssuer = authorities.some((issuer) => authority.checkIssued(issuer));
    if (hasIssuer || !authority.ca) return String(authority);
    const base64 = Buffer.concat([authority.raw, TRUST_SETTINGS]).toString("base64");
    const lines = base64.replace(/.{1,64}/g, "$&\n");
    return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----\n`;
  });
  return blocks.join("");
}

/** Reads the parts that `files` names. Throws RUTILE:Tls:Files, naming option and file. */
export function readPemTexts(files: TlsFiles, names: TlsNames): PemTexts {
  const { ca, cert, key } = files;
  if (!cert !== !key) {
    const [given, missing] = cert ? (["cert", "key"] as const) : (["key", "cert"] as const);
    fail(`${names[given]} needs ${names[missing]}: a certificate and its private key go together`);
  }
  const authorities = ca ? readCertificates(names.ca, ca) : [];
  const own = cert ? readCertificates(names.cert, cert) : [];
  const secret = key ? readKey(names.key, key) : undefined;
  if (cert && key && secret !== undefined && own[0]?.checkPrivateKey(secret.key) === false) {
    const certPlace = placeOf(names.cert, cert);
    fail(`${placeOf(names.key, key)}: this private key does not belong to ${certPlace}`);
  }
  const ends = [
    ...authorities.map((certificate) => ({ date: new Date(certificate.validTo), what: names.ca })),
    ...own.map((certificate) => ({ date: new Date(certificate.validTo), what: names.cert })),
  ];
  return {
    ca: ca ? trustedPemOf(authorities) : undefined,
    cert: cert ? pemOf(own) : undefined,
    key: secret?.text,
    until: ends.sort((a, b) => a.date.getTime() - b.date.getTime())[0],
  };
}

/** Returns the common names of a certificate, of which one is usual. */
export function commonNames(cert: string): readonly string[] {
  // The text of `subject` escapes commas and other signs. This form has a name as the peer sees it.
  const names: string | string[] | undefined = new X509Certificate(cert).toLegacyObject().subject?.CN;
  return [names ?? []].flat();
}

/** Returns whether one of `authorities` has signed one of `certificates`; both are of PemTexts. */
export function isSignedBy(certificates: string, authorities: string): boolean {
  const signers = readCertificates("", authorities);
  return readCertificates("", certificates).some((certificate) =>
    signers.some(({ publicKey }) => certificate.verify(publicKey)),
  );
}
