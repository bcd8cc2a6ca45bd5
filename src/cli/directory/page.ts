/** `rutile ctl page`: the address of the page. A directory has no port, so the command serves its page. */
import { randomBytes, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { pipeline } from "node:stream";
import { type Command, InvalidArgumentError } from "commander";
import { errorMessage, PORT_MAX } from "../../base/index.js";
import { type CtlContext, CtlError, mustPd } from "../ctl/context.js";

const HELP = `
With --data-dir it serves the page on 127.0.0.1 until Ctrl-C. Whoever knows the address can read all keys.

Example:
  rutile ctl --data-dir ./data page`;

const PAGE_PATH = "/dashboard/";
const SIGNALS = ["SIGINT", "SIGTERM"] as const;

function portOf(text: string): number {
  if (/^\d+$/.test(text) && Number(text) <= PORT_MAX) return Number(text);
  throw new InvalidArgumentError(`expected a port from 0 to ${PORT_MAX}`);
}

/** Adds the command to `ctl`. */
export function addPageCommand(ctl: Command, context: CtlContext): void {
  ctl
    .command("page")
    .description("the address of the page for a browser; serves that of a directory")
    .option("--port <port>", "with --data-dir: the port; 0 = any free one", portOf, 0)
    .addHelpText("after", HELP)
    .action(({ port }: { port: number }) => context.guard(() => showPage(context, port)));
}

async function showPage(context: CtlContext, port: number): Promise<void> {
  const { isPortless } = await import("../../tls/index.js");
  const show = (url: string): void => context.printOne(url, { url });
  const [address = ""] = await context.endpoints();
  if (isPortless(address)) return servePage(address, port, show);
  const members = await context.usePd(async (pd) => mustPd(await pd.getMembers()));
  const url = (members.find(({ isLeader }) => isLeader) ?? members[0])?.clientUrls[0];
  if (url === undefined) throw new CtlError("PD reports no client URL");
  show(new URL(PAGE_PATH, url).href);
}

/** Serves until a signal. Every user of the machine reaches the port, so its paths begin with a secret. */
async function servePage(pd: string, port: number, show: (url: string) => void): Promise<void> {
  const root = `/${randomBytes(16).toString("hex")}/`;
  const server = createServer(await relayTo(pd, root)).listen(port, "127.0.0.1");
  await once(server, "listening").catch((error: unknown) => {
    throw new CtlError(`${errorMessage(error)}; choose another --port`);
  });
  const served = new AbortController();
  const stopped = Promise.race(SIGNALS.map((name) => once(process, name, served)));
  show(`http://127.0.0.1:${(server.address() as AddressInfo).port}${root}`);
  await stopped;
  served.abort();
  server.close().closeAllConnections();
}

/** Returns a listener that passes what is asked below `root` on to the page, and to nothing else of PD. */
async function relayTo(pd: string, root: string): Promise<RequestListener> {
  const { openHttp } = await import("../../tls/index.js");
  return ({ method, url = "" }, response) => {
    const refuse = (status: number, error: string): void => {
      if (response.headersSent) return void response.destroy();
      response.writeHead(status, { "content-type": "application/json" });
      response.end(JSON.stringify({ error }));
    };
    const { pathname, search } = new URL(`http://pd${PAGE_PATH}${url.slice(root.length)}`);
    const given = Buffer.from(url.padEnd(root.length)).subarray(0, root.length);
    if (!timingSafeEqual(given, Buffer.from(root)) || !pathname.startsWith(PAGE_PATH)) {
      return refuse(404, "open the whole address that rutile ctl page has printed");
    }
    const asked = openHttp(pd, pathname + search, { method }, undefined);
    asked.on("error", (error) => refuse(502, errorMessage(error)));
    asked.on("response", (answer) => {
      pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.headers), () => {});
    });
    response.once("close", () => asked.destroy());
    asked.end();
  };
}
