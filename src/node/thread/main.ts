/** The program of the thread in which open() runs its stores. src/open/thread.ts is the other side. */
import { noteUse, starter } from "../../base/os/index.js";
import { sleep } from "../../base/timers/index.js";
import { PortPipe } from "../../rpc/link/index.js";
import { failNodes, joinNode } from "./nodes.js";
import type { FromNode, LeaseRequest, ToNode } from "./protocol.js";
import { sentError } from "./sent_log.js";

/** Other commands that have come to a command's node get 3 s to finish, because the short ones repeat no request. */
const LINGER_POLLS = 300;
const POLL_MS = 10;

/**
 * V8's cache marks the functions that have become hot, and each later process compiles those to machine code at once.
 * A cache that is written after twenty openings makes every start a tenth slower, so only the first few count as uses.
 */
const OPENINGS_NOTED_MAX = 3;
let openings = 0;

function noteEarlyUse(use: string): void {
  if (openings <= OPENINGS_NOTED_MAX) noteUse(use);
}

/** Serves one client, from its request until it has left. */
async function serveClient({ makesWay, port, wantsLog, ...wanted }: LeaseRequest): Promise<void> {
  const post = (message: FromNode): void => void port.postMessage(message);
  const fail = (error: unknown): void => post({ kind: "failed", error: sentError(error) });
  let leave = (): void => {};
  const left = new Promise<void>((resolve) => {
    leave = resolve;
  });
  const sendPass = async (): Promise<void> => {
    // Assertions: the client gets the error, with its stack.
    if (node) post({ kind: "pass", answer: await node.pass().catch(sentError) });
  };
  const catchUp = async (): Promise<void> => post({ kind: "caughtUp", isDone: (await node?.catchUp?.()) ?? true });
  const orders = { pass: sendPass, catchUp, release: () => leave() };
  const pipe = new PortPipe<ToNode>(port, ({ kind }) => orders[kind]());
  port.on("close", leave);
  let lingers = makesWay && !wanted.isReadOnly ? LINGER_POLLS : 0;
  const makeWay = (): void => {
    lingers = 0;
    post({ kind: "wanted" });
  };
  const hooks = {
    log: wantsLog ? post : undefined,
    warn: makesWay ? undefined : post,
    makeWay: makesWay ? makeWay : undefined,
  };
  const lease = await joinNode({ ...wanted, ...hooks }).catch(fail);
  const node = await lease?.starting.catch(fail);
  if (node) {
    const onFailure = (): void => fail(node.failed.reason);
    node.failed.addEventListener("abort", onFailure);
    if (node.failed.aborted) onFailure();
    node.serve(pipe);
    const { engineWarning, keyMode } = node;
    post({ kind: "opened", keyMode, engineWarning, hasBackup: node.catchUp !== undefined });
    openings++;
    noteEarlyUse(`opened ${node.engine}`);
    await left;
    for (; lingers > 0 && (await node.hasIpcClients()); lingers--) await sleep(POLL_MS);
    node.failed.removeEventListener("abort", onFailure);
  }
  await lease?.release();
  // Before the answer, after which the process may end.
  if (node) noteEarlyUse(`closed ${node.engine}`);
  post({ kind: "released" });
}

// These handlers belong to this thread; the program sees nothing of them.
process.on("uncaughtException", failNodes);
process.on("unhandledRejection", failNodes);
starter().port.on("message", serveClient);
