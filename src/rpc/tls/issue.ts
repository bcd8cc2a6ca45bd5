/**
 * Makes certificates, which Node's crypto can read but not write: an authority, and certificates for
 * servers and clients that it signs. Keys are EC P-256. Source: RFC 5280.
 *
 * Every client with a secret does this at its start, so it cannot use @peculiar/x509, which takes 95 ms to load and
 * needs additions to `globalThis` and `Reflect`.
 */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from "node:crypto";
import { isIP } from "node:net";
import {
  bits,
  integer,
  objectId,
  octets,
  type Part,
  parts,
  sequence,
  set,
  tagged,
  text,
  time,
  wrapped,
  yes,
} from "./der.js";

/** A certificate and its private key, as PEM text. */
export interface Issued {
  readonly cert: string;
  readonly key: string;
}

export interface IssueOptions {
  /** The common name, which access rules and `cert-allowed-cn` refer to. */
  readonly name: string;
  /** Names and IP addresses under which a server is reached; none for a client. */
  readonly hosts: readonly string[];
  readonly from: Date;
  readonly until: Date;
  /** A private key to use again; else there is a new one. */
  readonly key?: string | undefined;
}

const COMMON_NAME = "2.5.4.3";
const ECDSA_WITH_SHA256 = sequence(objectId("1.2.840.10045.4.3.2"));
const SUBJECT_KEY_ID = "2.5.29.14";
const KEY_USAGE = "2.5.29.15";
const ALT_NAMES = "2.5.29.17";
const BASIC_CONSTRAINTS = "2.5.29.19";
const AUTHORITY_KEY_ID = "2.5.29.35";
const EXTENDED_KEY_USAGE = "2.5.29.37";
export const SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
export const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";
const VERSION_TAG = 0xa0;
const VERSION_3 = integer(Buffer.of(2));

/** Bits of the key's usage, from the left: 0 signatures, 5 certificates, 6 revocations. */
const USAGE_SIGNATURES = bits(Buffer.of(0x80), 7);
const USAGE_AUTHORITY = bits(Buffer.of(0x06), 1);

const SERIAL_BYTES = 16;

const extension = (id: string, ...content: readonly Buffer[]): Buffer =>
  sequence(objectId(id), octets(Buffer.concat(content)));
const critical = (id: string, content: Buffer): Buffer => sequence(objectId(id), yes(), octets(content));

const nameOf = (name: string): Buffer => sequence(set(sequence(objectId(COMMON_NAME), text(name))));

const publicDer = (key: KeyObject): Buffer => key.export({ type: "spki", format: "der" });
const keyId = (key: KeyObject): Buffer => createHash("sha1").update(publicDer(key)).digest();

/** Returns an IP address as 4 or 16 bytes. */
function ipBytes(host: string): Buffer {
  if (isIP(host) === 4) return Buffer.from(host.split(".").map(Number));
  // An IPv4 address may end an IPv6 one; URL writes it, and every other form, in one way.
  const plain = new URL(`http://[${host}]`).hostname.slice(1, -1);
  const [head = "", tail] = plain.split("::");
  const groups = (part: string): string[] => (part === "" ? [] : part.split(":"));
  const [before, after] = [groups(head), groups(tail ?? "")];
  const zeros = new Array<string>(8 - before.length - after.length).fill("0");
  return Buffer.from([...before, ...zeros, ...after].map((group) => group.padStart(4, "0")).join(""), "hex");
}

const altName = (host: string): Buffer => (isIP(host) === 0 ? tagged(2, Buffer.from(host)) : tagged(7, ipBytes(host)));

interface Signer {
  readonly name: Buffer;
  readonly keyId: Buffer;
  readonly key: KeyObject;
}

/** Returns the name and key id that certificates must refer to. */
function signerOf({ cert, key }: Issued): Signer {
  const [body] = parts((parts(new X509Certificate(cert).raw)[0] as Part).content);
  const fields = parts((body as Part).content);
  // The version is optional; serial, algorithm, issuer and time come before the subject.
  const name = (fields[fields[0]?.tag === VERSION_TAG ? 5 : 4] as Part).whole;
  const privateKey = createPrivateKey(key);
  const wanted = objectId(SUBJECT_KEY_ID);
  const extensions = parts(fields.at(-1)?.content ?? Buffer.alloc(0))[0]?.content;
  const id = parts(extensions ?? Buffer.alloc(0))
    .map(({ content }) => parts(content))
    .find(([first]) => first?.whole.equals(wanted))
    ?.at(-1)?.content;
  return {
    name,
    keyId: id === undefined ? keyId(createPublicKey(privateKey)) : (parts(id)[0] as Part).content,
    key: privateKey,
  };
}

function build(options: IssueOptions, own: KeyObject, signer: Signer, isAuthority: boolean): Issued {
  const { from, hosts, name, until } = options;
  const publicKey = createPublicKey(own);
  const usage = isAuthority
    ? [critical(BASIC_CONSTRAINTS, sequence(yes())), critical(KEY_USAGE, USAGE_AUTHORITY)]
    : [
        critical(BASIC_CONSTRAINTS, sequence()),
        critical(KEY_USAGE, USAGE_SIGNATURES),
        extension(EXTENDED_KEY_USAGE, sequence(objectId(SERVER_AUTH), objectId(CLIENT_AUTH))),
      ];
  const extensions = [
    ...usage,
    extension(SUBJECT_KEY_ID, octets(keyId(publicKey))),
    extension(AUTHORITY_KEY_ID, sequence(tagged(0, signer.keyId))),
    ...(hosts.length === 0 ? [] : [extension(ALT_NAMES, sequence(...hosts.map(altName)))]),
  ];
  const serial = randomBytes(SERIAL_BYTES);
  // Positive, and not shorter than its bytes: DER forbids zeros in front.
  serial[0] = ((serial[0] as number) & 0x7f) | 0x40;
  const body = sequence(
    wrapped(0, VERSION_3),
    integer(serial),
    ECDSA_WITH_SHA256,
    signer.name,
    sequence(time(from), time(until)),
    nameOf(name),
    publicDer(publicKey),
    wrapped(3, sequence(...extensions)),
  );
  const signature = sign("sha256", body, signer.key);
  const der = sequence(body, ECDSA_WITH_SHA256, bits(signature));
  const key = own.export({ type: "pkcs8", format: "pem" }) as string;
  return { cert: new X509Certificate(der).toString(), key };
}

function keyOf({ key }: IssueOptions): KeyObject {
  if (key !== undefined) return createPrivateKey(key);
  return generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey;
}

/** Returns an authority, which signs itself. */
export function issueAuthority(options: Omit<IssueOptions, "hosts">): Issued {
  const whole = { ...options, hosts: [] };
  const key = keyOf(whole);
  const signer = { name: nameOf(options.name), keyId: keyId(createPublicKey(key)), key };
  return build(whole, key, signer, true);
}

/** Returns a certificate, for both sides of a connection, that `authority` has signed. */
export function issueCertificate(authority: Issued, options: IssueOptions): Issued {
  return build(options, keyOf(options), signerOf(authority), false);
}
