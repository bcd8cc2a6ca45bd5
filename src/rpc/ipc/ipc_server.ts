/** The IPC server: accepts clients that prove read and write access to the store's files. */
import { generateKeyPairSync, randomBytes, sign, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { existsSync, readdirSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { errorMessage, rethrowAssertion, VERSION } from "../../base/index.js";
import { raiseAssertion } from "../../base/timers/index.js";
import {
  fieldsOf,
  type Owner,
  type Pass,
  PROOF_PREFIX,
  PROTOCOL,
  readLine,
  type Service,
  writeLine,
} from "./handshake.js";
import { OWNER_FILE, readOwnerFile, socketPath, socketScope, tidyAway, writeOwnerFile } from "./owner_file.js";
import { AccessProof, proofFolders } from "./rights.js";

/** Any local user can connect. Above this many unauthenticated connections, the oldest is closed. */
export const UNAUTHENTICATED_MAX = 128;
/** The most authenticated connections; further ones are refused. */
const CLIENTS_MAX = 4096;

/** Prepares a service, and returns its connection handler. An error is sent to the client. */
export type Serve = () => Promise<(socket: Socket) => void>;

export interface IpcServerOptions {
  /** The directory whose lock the caller holds. With "", clients need a Pass. */
  readonly dir: string;
  readonly owner: Owner;
  /** After the handshake for any other service, the connection ends. */
  readonly services: Readonly<Partial<Record<Service, Serve>>>;
  /** Called before a client is authenticated; the directory may have been moved. */
  readonly onVisit?: () => void;
}

const isFile = (path: string): boolean => path.startsWith("/");
const secret = (): string => randomBytes(16).toString("hex");

export class IpcServer {
  private readonly keys = generateKeyPairSync("ed25519");
  readonly pass: Pass = {
    key: this.keys.publicKey.export({ type: "spki", format: "der" }).toString("base64"),
    ticket: secret(),
  };
  private readonly servers: Server[] = [];
  /** In the order of their arrival. */
  private readonly unauthenticated = new Set<Socket>();
  private readonly ipcClients = new Set<Socket>();

  private constructor(private readonly options: IpcServerOptions) {}

  /** Listens, and then puts the owner file into the directory. Throws what the system throws. */
  static async open(options: IpcServerOptions): Promise<IpcServer> {
    const ipcServer = new IpcServer(options);
    try {
      const [{ key }, scope] = [ipcServer.pass, socketScope()];
      await ipcServer.listen(socketPath(key, scope));
      // A tool also listens on a file, for programs without abstract sockets. It still works without /tmp.
      if (scope !== "" && options.owner.kind === "tool")
        await ipcServer.listen(socketPath(key, "")).catch(rethrowAssertion);
      if (options.dir !== "") ipcServer.announce();
      return ipcServer;
    } catch (error) {
      ipcServer.close();
      throw error;
    }
  }

  get hasIpcClients(): boolean {
    return this.ipcClients.size > 0;
  }

  /** Ends all connections. To be called while the lock of the directory is still held. */
  close(): void {
    const { dir } = this.options;
    if (dir !== "" && readOwnerFile(dir)?.key === this.pass.key) tidyAway(join(dir, OWNER_FILE));
    for (const server of this.servers) server.close();
    for (const socket of [...this.unauthenticated, ...this.ipcClients]) socket.destroy();
  }

  private async listen(path: string): Promise<void> {
    const server = createServer((socket) => void this.onConnection(socket));
    this.servers.push(server);
    // Without `exclusive`, the primary of node:cluster would listen in place of its worker.
    await once(server.listen({ path, exclusive: true, writableAll: isFile(path) }), "listening");
    // An error of accept, such as EMFILE, ends one connection, whose client reconnects.
    server.on("error", () => {});
  }

  private announce(): void {
    const { dir } = this.options;
    const former = readOwnerFile(dir);
    const left = former === undefined ? "" : socketPath(former.key, "");
    if (isFile(left)) tidyAway(left);
    for (const folder of proofFolders(dir).filter((it) => existsSync(it))) {
      for (const name of readdirSync(folder)) {
        if (name.startsWith(PROOF_PREFIX)) tidyAway(join(folder, name));
      }
    }
    writeOwnerFile(dir, this.pass.key, this.options.owner.kind);
  }

  private async onConnection(socket: Socket): Promise<void> {
    const forget = (it: Socket): boolean => this.unauthenticated.delete(it) || this.ipcClients.delete(it);
    socket.on("error", () => {}).once("close", () => forget(socket));
    const [oldest] = this.unauthenticated;
    if (oldest !== undefined && this.unauthenticated.size >= UNAUTHENTICATED_MAX) forget(oldest.destroy());
    this.unauthenticated.add(socket);
    try {
      await this.admit(socket, await this.examine(socket));
    } catch (error) {
      raiseAssertion(error);
      writeLine(socket, { refused: errorMessage(error) });
      socket.end(() => socket.destroy());
    }
  }

  /** Returns the service that a client asks for. Throws if access is denied. */
  private async examine(socket: Socket): Promise<string> {
    const hello = fieldsOf(await readLine(socket), ["nonce"]);
    if (hello === undefined) throw new Error("the first line is not Rutile's");
    const signature = sign(null, Buffer.from(hello.nonce), this.keys.privateKey).toString("base64");
    const knock = secret();
    writeLine(socket, { signature, version: VERSION, protocols: PROTOCOL, knock });
    const request = fieldsOf(await readLine(socket), ["service", "ticket"]);
    const hasProof = this.verifiesProof(knock);
    this.options.onVisit?.();
    if (request !== undefined && (hasProof || this.isTicket(request.ticket))) {
      return request.service;
    }
    throw new Error("the client has not written to the directory that is open here");
  }

  private verifiesProof(name: string): boolean {
    const { dir, owner } = this.options;
    if (dir === "") return false;
    const proof = new AccessProof(dir, name, owner.kind);
    try {
      return proof.isProven();
    } finally {
      proof.files.forEach(tidyAway);
    }
  }

  private isTicket(text: string): boolean {
    const [given, own] = [Buffer.from(text), Buffer.from(this.pass.ticket)];
    return given.length === own.length && timingSafeEqual(given, own);
  }

  private async admit(socket: Socket, service: string): Promise<void> {
    const { owner, services } = this.options;
    if (this.ipcClients.size >= CLIENTS_MAX) throw new Error(`it has ${CLIENTS_MAX} connections`);
    if (!this.unauthenticated.delete(socket)) return;
    this.ipcClients.add(socket);
    const serve = Object.hasOwn(services, service) ? services[service as Service] : undefined;
    const take = await serve?.();
    if (socket.destroyed) return;
    writeLine(socket, { ticket: this.pass.ticket, ...owner });
    if (take === undefined) socket.end(() => socket.destroy());
    else take(socket);
  }
}
