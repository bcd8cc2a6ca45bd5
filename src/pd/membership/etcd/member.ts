/**
 * A host's etcd member. Only this process can use it: it serves on loopback, and trusts a CA that is generated for
 * this start and has signed one certificate. So it needs no port beside the peers' port.
 */
import { existsSync, mkdirSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join, resolve } from "node:path";
import { formatAddress, type Host } from "../../../base/config/index.js";
import { DAY_MS, errorMessage, MIB, rethrowAssertion, TikvError } from "../../../base/index.js";
import { raiseAssertion, retry, startInterval, type Timer } from "../../../base/timers/index.js";
import { LOOPBACK } from "../../../rpc/net/index.js";
import {
  Certificates,
  type ClientTls,
  issueAuthority,
  issueCertificate,
  type TlsFiles,
} from "../../../rpc/tls/index.js";
import type { EtcdOptions } from "../../index.js";
import type { Member } from "../ports.js";
import { EtcdApi } from "./api.js";
import { type ChildDeps, type Command, EtcdChild } from "./child.js";
import { type KeyFiles, newKeyFiles } from "./key_files.js";
import { type EtcdProgram, etcdFlags, type MemberPlan } from "./program.js";

/** PERSISTED: all keys of PD begin with it. */
export const OWN_PREFIX = "/rutile";
/** PERSISTED: the folder that is etcd's alone. */
const DATA = "data";
const UPKEEP_MS = 60_000;
/** A smaller file is not worth the pause of rewriting it. */
const DEFRAGMENT_MIN_BYTES = 64 * MIB;
const POLL_MS = 50;
const AUTHORITY_POLL_MS = 1000;

export interface MemberSettings extends Pick<MemberPlan, "initialCluster" | "name" | "peerUrl" | "token"> {
  readonly program: EtcdProgram;
  /** Has etcd's data, and nothing else. */
  readonly dir: string;
  readonly peerListen: Host;
  readonly leaseMs: number;
  /** Checks the binary again before a restart. Rejects if it has changed and must not start. */
  readonly findAgain?: () => Promise<EtcdProgram>;
  /** The members' certificates and common name, and a delay after their CA changes, so that they restart one by one. */
  readonly peers?: { readonly certificates: Certificates; readonly name: string; delayMs(): number } | undefined;
}

/** Returns the file in which the member of `dir` has its keys. */
export function databaseIn(dir: string): string {
  return join(dir, DATA, "member", "snap", "db");
}

export function hasMemberData(dir: string): boolean {
  return existsSync(join(dir, DATA, "member", "wal"));
}

/** Returns the IP and port of a listener on `wanted`, which is closed again. Rejects with RUTILE:Net:Listen. */
export function freeAddress(wanted: Host): Promise<Host> {
  return new Promise((resolve, reject) => {
    const server = createServer().on("error", (cause) => {
      const text =
        `etcd cannot listen on ${formatAddress(wanted)}: ${errorMessage(cause)}; stop the process that ` +
        "uses the port, such as the system's etcd service, or choose other --peer-urls";
      reject(new TikvError("RUTILE:Net:Listen", text, { cause }));
    });
    server.listen(wanted.port, wanted.host, () => {
      const { address: host, port } = server.address() as AddressInfo;
      server.close(() => resolve({ host, port }));
    });
  });
}

/** Returns the texts with which PD and its member trust each other. */
function issueOwnCertificates(): TlsFiles {
  // A clock adjustment must not lock a PD out of its own etcd.
  const valid = { from: new Date(0), until: new Date(Date.now() + 36_500 * DAY_MS) };
  const authority = issueAuthority({ name: "etcd of this host", ...valid });
  const { cert, key } = issueCertificate(authority, { name: "pd", hosts: [LOOPBACK], ...valid });
  return { ca: authority.cert, cert, key };
}

function writePem(files: KeyFiles, name: string, { ca = "", cert = "", key = "" }: TlsFiles): TlsFiles {
  const write = (suffix: string, text: string): string => files.write(`${name}${suffix}.pem`, text);
  return { ca: write("-ca", ca), cert: write("", cert), key: write("-key", key) };
}

/** Returns the files for the peer port. etcd reads only files, so the certificates of a secret are written for it. */
function peerFiles(files: KeyFiles, certificates: Certificates): TlsFiles {
  return certificates.hasSecret ? writePem(files, "peer", certificates.current().texts) : certificates.source;
}

/** Defragments a member whose file is mostly free pages, and ends the alarm of a full one. */
export async function tend(api: EtcdApi, minBytes = DEFRAGMENT_MIN_BYTES): Promise<void> {
  const { isFull, sizeBytes, usedBytes } = await api.status();
  if (sizeBytes >= minBytes && 2 * usedBytes <= sizeBytes) await api.defragment();
  if (isFull) await api.disarm();
}

export class OwnMember implements Member {
  readonly api: EtcdApi;
  readonly options: EtcdOptions;
  private readonly child: EtcdChild;
  private readonly upkeep: Timer;
  private readonly watch: Timer | undefined;
  private failure: string | undefined;

  private constructor(
    settings: MemberSettings,
    plan: MemberPlan,
    own: TlsFiles,
    private readonly files: KeyFiles,
    deps: ChildDeps,
  ) {
    const names = { ca: "etcd's authority", cert: "its certificate", key: "its key" };
    const tls: ClientTls = {
      certificates: new Certificates(own, names),
      serverName: "",
    };
    const { peers, findAgain, leaseMs, program } = settings;
    this.options = {
      endpoints: [plan.clientAddress],
      prefix: OWN_PREFIX,
      leaseMs,
      tls,
      isOwn: true,
    };
    this.api = new EtcdApi(this.options);
    const onExit: ChildDeps["onExit"] = (reason, failedStarts) => {
      this.failure = reason;
      deps.onExit(reason, failedStarts);
    };
    const commandOf = (found: EtcdProgram): Command => [found.path, ...etcdFlags(plan, found)];
    const again = async (): Promise<Command> => commandOf((await findAgain?.()) ?? program);
    this.child = new EtcdChild(commandOf(program), again, files, { ...deps, onExit });
    this.watch = peers && this.watchCertificates(peers, deps);
    // PD reports an unresponsive member, and the next round retries.
    this.upkeep = startInterval(() => void tend(this.api).catch(rethrowAssertion), UPKEEP_MS);
  }

  /** Starts the program, and does not wait for it. Rejects with RUTILE:Net:Listen. */
  static async start(settings: MemberSettings, deps: ChildDeps): Promise<OwnMember> {
    const peerListenAddress = formatAddress(await freeAddress(settings.peerListen));
    const dataDir = resolve(settings.dir, DATA);
    const clientAddress = formatAddress(await freeAddress({ host: LOOPBACK, port: 0 }));
    const { dir, peers } = settings;
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    const own = issueOwnCertificates();
    const files = newKeyFiles(dir);
    try {
      const clientTls = writePem(files, "pd", own);
      const peerTls = peers && { files: peerFiles(files, peers.certificates), name: peers.name };
      const plan = { ...settings, dataDir, clientAddress, peerListenAddress, clientTls, peerTls };
      return new OwnMember(settings, plan, own, files, deps);
    } catch (error) {
      files.remove();
      throw error;
    }
  }

  async serving(signal: AbortSignal): Promise<void> {
    this.failure = undefined;
    const mayCome = (): boolean => {
      signal.throwIfAborted();
      if (this.failure === undefined) return true;
      const text = `etcd does not start: ${this.failure}; check the program, its port and its disk`;
      throw new TikvError("RUTILE:Pd:Etcd", text);
    };
    await retry({ pauseMs: POLL_MS }, () => this.api.get(OWN_PREFIX), mayCome);
  }

  async stop(): Promise<void> {
    this.upkeep.stop();
    this.watch?.stop();
    this.api.close();
    await this.child.stop();
    this.files.remove();
  }

  /** etcd reads its certificate for each connection, but its CA only at the start. */
  private watchCertificates(
    { certificates, delayMs }: NonNullable<MemberSettings["peers"]>,
    { clock, logger }: ChildDeps,
  ): Timer {
    let written = certificates.current();
    let trusted = written.texts.ca;
    let sameMs = clock.monotonicMs();
    return startInterval(() => {
      const loaded = certificates.current();
      try {
        if (loaded !== written) peerFiles(this.files, certificates);
      } catch (error) {
        raiseAssertion(error);
        logger.error("cannot write etcd's new certificates; the old ones stay", { reason: errorMessage(error) });
        return;
      }
      written = loaded;
      const [found, nowMs] = [loaded.texts.ca, clock.monotonicMs()];
      if (found !== trusted && nowMs - sameMs < delayMs()) return;
      sameMs = nowMs;
      if (found === trusted) return;
      trusted = found;
      logger.info("etcd is restarting to load the new CA");
      void this.child.renew();
    }, AUTHORITY_POLL_MS);
  }
}
