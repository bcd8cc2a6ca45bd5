/** The IPC client: finds the owner of a directory, verifies its identity, and authenticates to it. */

import { createPublicKey, randomBytes, verify } from "node:crypto";
import type { Socket } from "node:net";
import { err, errorMessage, isBeforeOldestRelease, ok, type Result, TikvError, VERSION } from "../../base/index.js";
import { startAwakeTimer } from "../../base/timers/index.js";
import { dial } from "./dial.js";
import { fieldsOf, type Owner, type Pass, PROTOCOL, readLine, type Service, writeLine } from "./handshake.js";
import { networkScope, type OwnerFile, readOwnerFile, socketPath, socketScope, tidyAway } from "./owner_file.js";
import { AccessProof } from "./rights.js";

/** A directory, whoever owns it; or one owner. */
export type IpcTarget = string | Pass;

export interface Entry {
  /** Nobody reads it yet, and its errors are ignored: it closes after each. */
  readonly socket: Socket;
  readonly owner: Owner;
}

/** The handshake timeout, ms. */
const HANDSHAKE_MS = 5000;

/** These complete "DIR is open in process N, which …". */
const UNANNOUNCED = "does not share it: it is still starting, may not listen, or is a server or an older version";
const ELSEWHERE = "runs in another container, out of the reach of a local socket";
const ABSTRACT = "has a socket that only programs on Linux can reach";
const SILENT = "does not answer: it is stopped, still starting, or on another machine";

export class IpcClient {
  private readonly dir: string;
  /** Issued by the last owner. With it, further connections do not touch the directory. */
  private pass: Pass | undefined;

  constructor(ipcTarget: IpcTarget) {
    this.dir = typeof ipcTarget === "string" ? ipcTarget : "";
    this.pass = typeof ipcTarget === "string" ? undefined : ipcTarget;
  }

  /**
   * Returns a connection to the owner, or why there is none at the moment. Throws TikvError if waiting would not help:
   * the versions are incompatible, or this process may not use the store's files.
   */
  async enter(service: Service, signal?: AbortSignal): Promise<Result<Entry, string>> {
    const found = this.findOwner();
    if (!found.ok) return found;
    const { key, scope } = found.value;
    if (signal?.aborted) return err(SILENT);
    const socket = dial(socketPath(key, scope))?.on("error", () => {});
    if (socket === undefined) return err(SILENT);
    const giveUp = (): void => void socket.destroy();
    const timer = startAwakeTimer(giveUp, HANDSHAKE_MS);
    signal?.addEventListener("abort", giveUp);
    let owner: Result<Owner, string> | undefined;
    try {
      owner = await this.shakeHands(socket, found.value, service);
      return owner.ok ? ok({ socket, owner: owner.value }) : owner;
    } finally {
      timer.stop();
      signal?.removeEventListener("abort", giveUp);
      if (owner?.ok !== true) giveUp();
    }
  }

  private findOwner(): Result<Pick<OwnerFile, "key" | "kind" | "scope">, string> {
    const scope = networkScope();
    if (this.dir === "" && this.pass !== undefined) return ok({ key: this.pass.key, kind: "", scope: socketScope() });
    const ownerFile = readOwnerFile(this.dir);
    if (ownerFile === undefined) return err(UNANNOUNCED);
    if (ownerFile.scope === "" || ownerFile.scope === scope) return ok(ownerFile);
    if (ownerFile.kind === "tool") return ok({ ...ownerFile, scope: "" });
    return err(scope === "" ? ABSTRACT : ELSEWHERE);
  }

  private async shakeHands(
    socket: Socket,
    { key, kind }: Pick<OwnerFile, "key" | "kind">,
    service: Service,
  ): Promise<Result<Owner, string>> {
    const nonce = randomBytes(16).toString("hex");
    writeLine(socket, { nonce });
    const proof = fieldsOf(await readLine(socket), ["signature", "version", "protocols", "knock"]);
    // Anybody can take the name of a dead owner's socket, but nobody has its key.
    if (proof === undefined || !isSigned(nonce, proof.signature, key)) return err(SILENT);
    if (!proof.protocols.split(",").includes(PROTOCOL) || isBeforeOldestRelease(proof.version)) {
      const what = `${this.dir} is open in Rutile ${proof.version}, which cannot share it with Rutile ${VERSION}`;
      const fix = "give all its programs the same version";
      throw new TikvError("RUTILE:Engine:Locked", `${what}; ${fix}`);
    }
    const ticket = this.pass?.key === key ? this.pass.ticket : "";
    const files = ticket === "" ? this.proveAccess(proof.knock, kind) : [];
    writeLine(socket, { service, ticket });
    const line = await readLine(socket);
    files.forEach(tidyAway);
    const welcome = fieldsOf(line, ["ticket", "kind", "pdAddress", "keyMode"]);
    if (welcome === undefined) {
      const refusal = fieldsOf(line, ["refused"]);
      return err(refusal === undefined ? SILENT : `refuses: ${refusal.refused}`);
    }
    const { ticket: given, ...owner } = welcome;
    this.pass = { key, ticket: given };
    return ok(owner);
  }

  /** Makes the empty files that the owner has asked for, and returns their paths. */
  private proveAccess(name: string, ownerKind: string): readonly string[] {
    const proof = new AccessProof(this.dir, name, ownerKind);
    try {
      proof.make();
      return proof.files;
    } catch (cause) {
      proof.files.forEach(tidyAway);
      const who = `only a process that may write ${this.dir} can share it`;
      const what = `${who}, and only if it may read and write the store's files: ${errorMessage(cause)}`;
      const fix = "run as the user of those files, or give your group these rights on all of them";
      throw new TikvError("RUTILE:Engine:Io", `${what}; ${fix}`, { cause });
    }
  }
}

function isSigned(nonce: string, signature: string, key: string): boolean {
  try {
    const owners = createPublicKey({
      key: Buffer.from(key, "base64"),
      type: "spki",
      format: "der",
    });
    return verify(null, Buffer.from(nonce), owners, Buffer.from(signature, "base64"));
  } catch {
    return false;
  }
}
