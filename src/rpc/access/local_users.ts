/** Decides which users of this machine a loopback port admits if it checks no certificates. */
import { readdirSync, readFileSync } from "node:fs";
import type { RequestListener } from "node:http";
import type { Socket } from "node:net";
import { formatAddress } from "../../base/config/index.js";
import { rethrowAssertion } from "../../base/index.js";
import { type AccessListOf, mayOpen } from "../ipc/index.js";
import { forbid, type UserGate } from "../net/index.js";
import { NOT_ADMITTED_TEXT } from "../tls/index.js";
import { httpNeed } from "./needs.js";
import { type PeerUser, PeerUsers } from "./peer_user.js";

const ROOT = 0;
/** The table belongs to the machine, so all ports share its reads. */
const PEERS = new PeerUsers();

function statusOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/status`, "latin1");
  } catch {
    // It has ended, or is hidden.
    return "";
  }
}

/** The table has no groups. A user has those of its processes, except for processes that run with borrowed rights. */
function groupsOf(uid: number): ReadonlySet<number> {
  const ids = new RegExp(`^Uid:(?:\\s+${uid}){4}\\nGid:\\s+(\\d+)[^]*?^Groups:(.*)`, "m");
  const groupsIn = (pid: string): string[] => ids.exec(statusOf(pid))?.slice(1).join(" ").match(/\d+/g) ?? [];
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return new Set(pids.flatMap(groupsIn).map(Number));
}

function userMayOpen(dir: string, engine: string, uid: number, listOf: AccessListOf): boolean {
  let groups: ReadonlySet<number> | undefined;
  const isMember = (gid: number): boolean => {
    groups ??= groupsOf(uid);
    return groups.has(gid);
  };
  try {
    return mayOpen(dir, engine, uid, isMember, listOf);
  } catch (error) {
    rethrowAssertion(error);
    return false;
  }
}

/** Returns why a peer is not admitted, and the remedy that applies only to that cause, with its comma. */
function refusalOf(
  user: PeerUser,
  { localAddress: host = "", localPort: port = 0 }: Socket,
): { cause: string; remedy: string } {
  if (typeof user === "number") {
    const cause = `the connection is from user ${user}`;
    return { cause, remedy: "run clients, proxies and all members as such a user, " };
  }
  if (user !== "unlisted") return { cause: "this system does not tell the user of the connection", remedy: "" };
  return {
    cause: "the connection has passed a port redirect or other address translation, which hides its user",
    remedy: `connect directly to ${formatAddress({ host, port })}, `,
  };
}

/**
 * Returns a gate that admits root, the user of this process, and users who may open a member's `dir`; "" is in memory.
 * `engine` is the folder of its RocksDB. If `listOf` throws, the directory admits nobody.
 */
export function localUsersGate(listOf: AccessListOf, dir: string, engine = dir, peers = PEERS): UserGate {
  /** Kept for one turn, in which one read of the table may have found thousands of connections. */
  const rights = new Map<number, boolean>();
  const hasRights = (uid: number): boolean => {
    if (dir === "") return false;
    if (rights.size === 0) setImmediate(() => rights.clear());
    const may = rights.get(uid) ?? userMayOpen(dir, engine, uid, listOf);
    rights.set(uid, may);
    return may;
  };
  return async (socket) => {
    const user = await peers.userOf(socket);
    const own = process.geteuid?.() ?? ROOT;
    if (user === "gone") socket.destroy();
    if (user === ROOT || user === own) return undefined;
    if (typeof user === "number" && hasRights(user)) return undefined;
    const admitted = own === ROOT ? "root" : `root and user ${own}`;
    const others = dir === "" ? "" : ", and users who may open the server's data directory";
    const { cause, remedy } = refusalOf(user, socket);
    return (
      `${NOT_ADMITTED_TEXT}: without a secret or a CA it admits only ${admitted}${others}, ` +
      `but ${cause}; ${remedy}give clients and all members a secret (rutile secret), ` +
      "or set security.insecure (--insecure) on the server"
    );
  };
}

/** Wraps `listener` so that users whom `gate` refuses get only probes and metrics, which need no look at the user. */
export function gatedListener(gate: UserGate | undefined, listener: RequestListener): RequestListener {
  if (gate === undefined) return listener;
  const refusals = new WeakMap<Socket, ReturnType<UserGate>>();
  return async (request, response) => {
    const { method = "", socket, url = "" } = request;
    if (httpNeed(method, url) === "nothing") return listener(request, response);
    if (!refusals.has(socket)) refusals.set(socket, gate(socket));
    const refusal = await refusals.get(socket);
    if (refusal !== undefined) forbid(response, refusal);
    else if (!socket.destroyed) listener(request, response);
  };
}
