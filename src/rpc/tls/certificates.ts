/**
 * The certificates of a process, or of one client: the one place that reads them, and that notices when
 * their files change. It looks at the files when a connection is made, as TiKV does, so a new connection
 * gets the new certificates and no timer runs. Files that are unreadable, half-written or wrong leave
 * the old ones in force. Each reason is reported once, and the files are tried again until they load.
 */
import { X509Certificate } from "node:crypto";
import { statSync } from "node:fs";
import { createSecureContext, type SecureContext } from "node:tls";
import { CERTIFICATE_ENDS_SOON_MS, errorMessage, type Logger, NULL_LOGGER, TikvError } from "../../base/index.js";
import { raiseAssertion } from "../../base/timers/index.js";
import { fail, isText, type PemTexts, readPemTexts, type TlsFiles, type TlsNames } from "./pem.js";
import { readSecrets, SecretSigner, type SecretSource } from "./secret.js";

/** Least time between two attempts to read files that failed to load and look unchanged. */
const RETRY_MS = 1000;

/** Files, or a secret. With a secret, a member names the `hosts` under which clients without it reach the member. */
export type TlsSource = TlsFiles & SecretSource & { readonly hosts?: readonly string[] };

/** Certificates of one moment. */
export interface Loaded {
  /** For both sides of a connection. */
  readonly context: SecureContext;
  readonly texts: PemTexts;
}

/** Returns what changes when a file does; PEM text never does. */
function signatureOf(files: TlsSource): string {
  const parts = [files.ca, files.cert, files.key, files.secretFile].map((given) => {
    if (!given || isText(given)) return "";
    try {
      // ctime also changes with the file's owner and mode.
      const { ctimeMs, ino, mtimeMs, size } = statSync(given);
      return `${mtimeMs}/${ctimeMs}/${size}/${ino}`;
    } catch (error) {
      // Reading the file fails too, and says why.
      return errorMessage(error);
    }
  });
  return parts.join(" ");
}

/** Returns why the other side would refuse this side's certificate at present, if it would. */
function whyOutOfDate({ cert }: PemTexts): string | undefined {
  if (cert === undefined) return undefined;
  const { validFrom, validTo } = new X509Certificate(cert);
  if (Date.parse(validFrom) > Date.now()) return `is not valid before ${validFrom}`;
  return Date.parse(validTo) < Date.now() ? `has expired on ${validTo}` : undefined;
}

export class Certificates {
  readonly source: TlsSource;
  private readonly signer: SecretSigner | undefined;
  private readonly names: TlsNames;
  private readonly logger: Logger;
  private loaded: Loaded;
  /** Of the files that were read last, also if they were wrong. */
  private signature: string;
  /** The last attempt to read them, if it failed; the time is monotonic. */
  private failure: { readonly reason: string; readonly atMs: number } | undefined;

  /** Reads the files. Throws RUTILE:Tls:Files if one is wrong. */
  constructor(source: TlsSource, names: TlsNames, logger: Logger = NULL_LOGGER) {
    this.source = source;
    // An empty secret comes from a variable that is not set, and is refused.
    const hasSecret = (source.secret ?? source.secretFile) !== undefined;
    const beside = (["ca", "cert", "key"] as const).find((part) => source[part]);
    if (hasSecret && beside !== undefined) fail(`${names[beside]} cannot be used with a secret; keep one of them`);
    this.signer = hasSecret ? new SecretSigner(source.hosts ?? []) : undefined;
    this.names = names;
    this.logger = logger;
    this.signature = signatureOf(source);
    this.loaded = this.load(this.read());
  }

  get hasSecret(): boolean {
    return this.signer !== undefined;
  }

  /** Whether an authority is named, so that the other side can be checked against it. */
  get hasCa(): boolean {
    return this.loaded.texts.ca !== undefined;
  }

  /** Returns the certificates for a new connection. Never throws. */
  current(): Loaded {
    const signature = signatureOf(this.source);
    const isRetryDue = this.failure !== undefined && performance.now() - this.failure.atMs >= RETRY_MS;
    if (signature === this.signature && !isRetryDue) return this.loaded;
    this.signature = signature;
    try {
      this.reload();
      this.failure = undefined;
      this.logger.info("certificates were read again", { until: this.loaded.texts.until?.date });
    } catch (error) {
      raiseAssertion(error);
      const reason = errorMessage(error);
      if (reason !== this.failure?.reason) {
        const fields = { reason, next: "the files are read again at later connections" };
        this.logger.error("changed certificates are not used; the old ones stay", fields);
      }
      this.failure = { reason, atMs: performance.now() };
    }
    return this.loaded;
  }

  private read(): PemTexts {
    const { names, signer, source } = this;
    return signer?.sign(readSecrets(source, names.secret ?? "the secret")) ?? readPemTexts(source, names);
  }

  private reload(): void {
    const texts = this.read();
    // A certificate from a machine whose clock is ahead must wait: the old one still works.
    const problem = whyOutOfDate(texts);
    if (problem !== undefined && whyOutOfDate(this.loaded.texts) === undefined) {
      throw new TikvError("RUTILE:Tls:Files", `${this.names.cert}: the certificate ${problem}`);
    }
    this.loaded = this.load(texts);
  }

  private load(texts: PemTexts): Loaded {
    const { ca, cert, key, until } = texts;
    let context: SecureContext;
    try {
      context = createSecureContext({ ca, cert, key, minVersion: "TLSv1.2" });
    } catch (cause) {
      const text = `${this.names.cert}: OpenSSL refuses the certificate or its key (${errorMessage(cause)})`;
      throw new TikvError("RUTILE:Tls:Files", text, { cause });
    }
    const leftMs = (until?.date.getTime() ?? Number.POSITIVE_INFINITY) - Date.now();
    if (leftMs < 0) this.logger.error("a certificate has expired", { ...until });
    else if (leftMs < CERTIFICATE_ENDS_SOON_MS) this.logger.warn("a certificate expires soon", { ...until });
    return { context, texts };
  }
}
