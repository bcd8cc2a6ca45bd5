/** `rutile ctl status`: may any one host fail now? The leading PD judges; this asks and prints. */
import type { Command } from "commander";
import { escapeControls } from "../../../base/index.js";
import type { Verdict } from "../../../pd/index.js";
import type { CtlContext } from "../context.js";
import { table } from "../output.js";
import { askVerdict } from "./ask.js";

const HELP = `
The check covers replicas, PDs, etcd members, disks and certificates. The exit code is 0 if any one host
may fail, and 1 if not or if no PD responds. To check the continuous backup in a script, use
\`rutile ctl backup status\`.

Example:
  rutile ctl --pd 10.0.0.1,10.0.0.2,10.0.0.3 --secret-file secret status`;

function textOf({ findings, hosts, may_fail }: Verdict): string {
  const lines = findings.flatMap(({ advice, text }) => [`- ${text}`, `  ${advice}`]);
  const rows = hosts.map(({ host, needed_for, roles, state }) => ({
    host,
    state,
    roles: roles.join(", "),
    needed_for: needed_for.join(", ") || undefined,
  }));
  return [
    `May any one host fail now? ${may_fail ? "Yes" : "No"}.`,
    ...lines.map((line) => escapeControls(line)),
    ...(rows.length === 0 ? [] : ["", table(rows)]),
  ].join("\n");
}

/** Adds the command to `ctl`. */
export function addStatusCommand(ctl: Command, context: CtlContext): void {
  ctl
    .command("status")
    .description("checks whether any one host may fail now; if not, says why and what to do")
    .addHelpText("after", HELP)
    .action(() =>
      context.guard(async () => {
        const verdict = await context.usePd(() => askVerdict(context));
        context.printOne(textOf(verdict), verdict);
        if (!verdict.may_fail) context.answerNo();
      }),
    );
}
