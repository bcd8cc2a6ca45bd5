/**
 * The certificates of a process, or of one client: the one place that reads them, and that notices when
 * their files change. It looks at the files when a connection is made, as TiKV does, so a new connection
 * gets the new certificates and no timer runs. Files that are half-written or wrong leave the old ones in
 * force and are reported once.
 */
import { statSync } from "node:fs";
import { createSecureContext, type SecureContext } from "node:tls";
import { DAY_MS, errorMessage, type Logger, NULL_LOGGER } from "../base/index.js";
import { type PemTexts, readPemTexts, type TlsFiles, type TlsNames } from "./pem.js";

/** How long before its end a certificate is worth a warning. */
const ENDS_SOON_MS = 14 * DAY_MS;

/** Certificates of one moment. */
export interface Loaded {
  /** For both sides of a connection. */
  readonly context: SecureContext;
  readonly texts: PemTexts;
}

/** Returns what changes when a file does; PEM text never does. */
function signatureOf(files: TlsFiles): string {
  const parts = [files.ca, files.cert, files.key].map((given) => {
    if (!given || given.includes("-----BEGIN ")) return "";
    const found = statSync(given, { throwIfNoEntry: false });
    return found === undefined ? "gone" : `${found.mtimeMs}/${found.size}/${found.ino}`;
  });
  return parts.join(" ");
}

export class Certificates {
  private readonly files: TlsFiles;
  private readonly names: TlsNames;
  private readonly logger: Logger;
  private loaded: Loaded;
  /** Of the files that were read last, also if they were wrong. */
  private signature: string;

  /** Reads the files. Throws RUTILE:Tls:Files if one is wrong. */
  constructor(files: TlsFiles, names: TlsNames, logger: Logger = NULL_LOGGER) {
    this.files = files;
    this.names = names;
    this.logger = logger;
    this.signature = signatureOf(files);
    this.loaded = this.load();
  }

  /** Whether an authority is named, so that the other side can be checked against it. */
  get hasCa(): boolean {
    return this.loaded.texts.ca !== undefined;
  }

  /** Returns the certificates for a new connection. */
  current(): Loaded {
    const signature = signatureOf(this.files);
    if (signature === this.signature) return this.loaded;
    this.signature = signature;
    try {
      this.loaded = this.load();
      this.logger.info("certificates were read again", { until: this.loaded.texts.until?.date });
    } catch (error) {
      const reason = errorMessage(error);
      this.logger.error("changed certificates are not used; the old ones stay", { reason });
    }
    return this.loaded;
  }

  private load(): Loaded {
    const texts = readPemTexts(this.files, this.names);
    const { ca, cert, key, until } = texts;
    const context = createSecureContext({ ca, cert, key, minVersion: "TLSv1.2" });
    const leftMs = (until?.date.getTime() ?? Number.POSITIVE_INFINITY) - Date.now();
    if (leftMs < 0) this.logger.error("a certificate has expired", { ...until });
    else if (leftMs < ENDS_SOON_MS) this.logger.warn("a certificate expires soon", { ...until });
    return { context, texts };
  }
}
