/** Certificates for tests: an authority, and what it signs, as files of a new directory. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  Certificates,
  type ClientTls,
  type Issued,
  issueAuthority,
  issueCertificate,
  newSecret,
  type TlsSource,
} from "../../src/rpc/tls/index.js";
import { tmpDir } from "./tmp.js";

const DAY_MS = 86_400_000;
const NAMES = { ca: "ca", cert: "cert", key: "key" };

export interface IssueTestOptions {
  readonly hosts?: readonly string[];
  /** Days from now. */
  readonly from?: number;
  readonly until?: number;
}

const day = (days: number): Date => new Date(Date.now() + days * DAY_MS);

/** Paths. */
export interface IssuedFiles {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

export class TestAuthority {
  readonly dir: string;
  readonly files: Issued;

  constructor(name = "Test CA") {
    this.dir = tmpDir("certificates");
    this.files = issueAuthority({ name, from: day(-100), until: day(100) });
    writeFileSync(join(this.dir, "ca.pem"), this.files.cert);
  }

  /** Writes `name`.pem and `name`-key.pem and returns their paths, with this authority's. */
  issue(name: string, options: IssueTestOptions = {}): IssuedFiles {
    const { from = -1, hosts = ["localhost", "127.0.0.1"], until = 100 } = options;
    const wanted = { name, hosts, from: day(from), until: day(until) };
    const issued = issueCertificate(this.files, wanted);
    const paths = {
      ca: join(this.dir, "ca.pem"),
      cert: join(this.dir, `${name}.pem`),
      key: join(this.dir, `${name}-key.pem`),
    };
    writeFileSync(paths.cert, issued.cert);
    writeFileSync(paths.key, issued.key);
    return paths;
  }
}

/** Returns the path of a file with a new secret. */
export function newSecretFile(): string {
  const file = join(tmpDir("secret"), "secret");
  writeFileSync(file, newSecret(), { mode: 0o600 });
  return file;
}

/** Returns how a client secures its connections with `files`. */
export function clientTls(files: TlsSource, serverName = ""): ClientTls {
  return { certificates: new Certificates(files, NAMES), serverName };
}
