/** `rutile ctl dashboard`: prints the dashboard's URL, or serves the dashboard if a browser cannot open PD's. */
import { type Command, InvalidArgumentError } from "commander";
import { PORT_MAX } from "../../base/index.js";
import { leaderUrl } from "../../tools/import_export/index.js";
import type { CtlContext } from "../ctl/context.js";

const HELP = `
For a directory, with TLS, or with --port, the command serves the dashboard on 127.0.0.1 until Ctrl-C.
Anyone who knows the address can read all keys. In other cases, the command prints the address of PD's own dashboard.

Examples:
  rutile ctl --data-dir ./data dashboard
  rutile ctl --pd 10.0.0.1 --secret-file secret dashboard`;

function portOf(text: string): number {
  if (/^\d+$/.test(text) && Number(text) <= PORT_MAX) return Number(text);
  throw new InvalidArgumentError(`expected a port from 0 to ${PORT_MAX}`);
}

/** Adds the command to `ctl`. */
export function addPageCommand(ctl: Command, context: CtlContext): void {
  ctl
    .command("dashboard")
    .description("prints the URL of the dashboard; serves it for a directory or with TLS")
    .option("--port <port>", "serve the dashboard on this port; 0 = any free port", portOf)
    .addHelpText("after", HELP)
    .action(({ port }: { port?: number }) => context.guard(() => showPage(context, port)));
}

async function showPage(context: CtlContext, port: number | undefined): Promise<void> {
  const { isPortless } = await import("../../rpc/tls/index.js");
  const { followLeader } = await import("./leader.js");
  const { PAGE_PATH, servePage } = await import("./relay.js");
  const show = (url: string): void => context.printOne(url, { url });
  const [address = ""] = await context.endpoints();
  if (isPortless(address)) return servePage({ find: async () => ({ address }), tls: undefined }, port ?? 0, show);
  return context.usePd(async (pd) => {
    // A cluster that cannot be reached is an error now, and not later in the browser.
    const url = await leaderUrl(pd);
    if (pd.tls === undefined && port === undefined) show(new URL(PAGE_PATH, url).href);
    else await servePage({ find: followLeader(pd, address), tls: pd.tls }, port ?? 0, show);
  });
}
