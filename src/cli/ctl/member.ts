/** `rutile ctl members` and `member`: the PDs of a cluster and their leader, under pd-ctl's names. */
import type { Command } from "commander";
import type { PdClient } from "../../pd_client/index.js";
import { askPd, type Method, mustPd } from "../../tools/import_export/index.js";
import type { CtlContext } from "./context.js";
import { sendToPd } from "./http.js";
import type { Row } from "./output.js";

async function memberRows(pd: PdClient): Promise<Row[]> {
  return mustPd(await pd.getMembers()).map(({ clientUrls, id, isLeader, name }) => ({
    name,
    id,
    leader: isLeader,
    client_urls: clientUrls,
  }));
}

async function healthRows(pd: PdClient): Promise<Row[]> {
  const members = (await askPd(pd, "GET", "health")) as { name: string; health: boolean }[];
  return members.map(({ health, name }) => ({ name, health }));
}

/** Adds the commands to `ctl`. */
export function addMemberCommands(ctl: Command, context: CtlContext): void {
  const send = (method: Method, path: string): Promise<void> => sendToPd(context, method, async () => ({ path }));
  ctl
    .command("members")
    .description("lists the placement drivers, with their client URLs")
    .action(() => context.withPd(memberRows));
  const member = ctl.command("member").description("manages the members and the leader of a PD cluster");
  member
    .command("health")
    .description("shows which members respond to the leader")
    .action(() => context.withPd(healthRows));
  member
    .command("delete")
    .description("removes a member that has stopped permanently")
    .argument("<name>", "its name")
    .action((name: string) => send("DELETE", `members/name/${encodeURIComponent(name)}`));
  const leader = member.command("leader").description("shows or changes the PD leader");
  leader
    .command("show")
    .description("shows the PD leader")
    .action(() => context.withPd(async (pd) => (await memberRows(pd)).filter((row) => row.leader)));
  leader
    .command("resign")
    .description("transfers leadership to any other member")
    .action(() => send("POST", "leader/resign"));
  leader
    .command("transfer")
    .description("transfers leadership to this member")
    .argument("<name>", "its name")
    .action((name: string) => send("POST", `leader/transfer/${encodeURIComponent(name)}`));
}
