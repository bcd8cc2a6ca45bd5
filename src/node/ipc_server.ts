/** What other processes find at the IPC server of a node's directory (src/rpc/ipc). */
import { errorMessage, reportedElsewhere, rethrowAssertion, TikvError } from "../base/index.js";
import { onceWithFiles } from "../base/os/index.js";
import { IpcClient, IpcServer, type IpcServerOptions, type Pass, type Serve, SocketPipe } from "../rpc/ipc/index.js";
import type { Pipe } from "../rpc/link/index.js";
import { acceptPortless, type PortlessAddresses, routePortless } from "../rpc/tls/index.js";
import type { Environment } from "./process/environment.js";
import { giveBackAfterVisit } from "./process/free_memory.js";
import { refuseUnfinished } from "./restore/mark.js";

export interface ServedNode {
  /** "" is in memory. */
  readonly dir: string;
  readonly addresses: PortlessAddresses;
  readonly keyMode: string;
  readonly backupId: string;
  /** Given by `rutile ctl`, which takes no guests: it frees the directory for a program that comes. */
  readonly makeWay: (() => void) | undefined;
  checkPlace(): void;
  serve(pipe: Pipe): void;
  /** Lets the addresses serve gRPC and HTTP. */
  listen(): Promise<void>;
}

export interface NodeIpc {
  /** Returns what lets a tool through the node's IPC server, behind which it finds gRPC and HTTP. */
  pass(): Promise<Pass>;
  hasIpcClients(): Promise<boolean>;
}

/** The IPC server closes as soon as the stop begins, so that no client holds the stop up. */
async function openIpcServer(options: IpcServerOptions, { signal }: Environment): Promise<IpcServer> {
  const ipcServer = await IpcServer.open(options).catch((cause: unknown) => {
    const text = `other processes cannot reach this store: ${errorMessage(cause)}`;
    throw new TikvError("RUTILE:Net:Listen", text, { cause });
  });
  if (signal.aborted) ipcServer.close();
  else signal.addEventListener("abort", () => ipcServer.close());
  return ipcServer;
}

/** Lets clients of the directory of `rutile start` learn the address of its PD. */
export async function openServerIpc(
  dir: string,
  pdAddress: string,
  hasOwnSecret: boolean,
  env: Environment,
): Promise<void> {
  const owner = { kind: "server", pdAddress, keyMode: "", hasOwnSecret };
  await openIpcServer({ dir, owner, services: {} }, env).catch((error: unknown) => {
    rethrowAssertion(error);
    env.logger.info("rutile ctl needs --pd instead of --data-dir", {}, error);
  });
}

/**
 * Opens the IPC server of an embedded node. A store in memory has none until somebody asks for its pass.
 * A store works without one, as in a sandbox that allows no sockets.
 */
export async function openNodeIpc(node: ServedNode, env: Environment): Promise<NodeIpc> {
  const { addresses, backupId, checkPlace, dir, keyMode, makeWay } = node;
  const owner = { kind: makeWay ? "tool" : "program", pdAddress: addresses.pd, keyMode, backupId };
  const options = { dir, owner, services: servicesOf(node), onVisit: checkPlace };
  let ipcServer: Promise<IpcServer> | undefined;
  const pass = async (): Promise<Pass> => {
    ipcServer ??= openIpcServer(options, env).catch((error: unknown) => {
      // It may have met a passing shortage.
      ipcServer = undefined;
      throw error;
    });
    return (await ipcServer).pass;
  };
  // The dashboard asks PD and the store as any client does.
  const removeRoute = routePortless(addresses.pd, async (role) => {
    const entry = await new IpcClient(await pass()).enter(role);
    if (entry.ok) return entry.value.socket;
    throw new Error(`connect ECONNREFUSED ${addresses[role]}`);
  });
  env.signal.addEventListener("abort", removeRoute);
  if (dir !== "")
    await pass().catch((error: unknown) => {
      rethrowAssertion(error);
      env.logger.warn(errorMessage(error), { dir });
    });
  return {
    pass,
    hasIpcClients: async () => (await ipcServer?.catch(reportedElsewhere))?.hasIpcClients === true,
  };
}

function servicesOf(node: ServedNode): IpcServerOptions["services"] {
  const { addresses, dir, makeWay } = node;
  const listen = onceWithFiles(() => node.listen());
  const port =
    (address: string): Serve =>
    async () => {
      await listen();
      return (socket) => acceptPortless(address, socket.once("close", giveBackAfterVisit));
    };
  return {
    link: async () => {
      // The guest then tries the directory itself, where it waits for the restore or is refused.
      refuseUnfinished(dir);
      return makeWay ?? ((socket) => node.serve(new SocketPipe(socket)));
    },
    pd: port(addresses.pd),
    store: port(addresses.store),
    status: port(addresses.status),
  };
}
