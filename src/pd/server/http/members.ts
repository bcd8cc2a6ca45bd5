/** PD's HTTP API: its members and their leader. Source: pd server/api/member.go. */
import type { Member, Membership } from "../member.js";
import { memberJson } from "./answers.js";
import { type Answer, fail, ok, type Routes } from "./route.js";

/** Runs `work` with the member that a part of the path names. */
async function withMember(
  membership: Membership,
  by: "name" | "id",
  given: string | undefined,
  work: (member: Member) => Promise<Answer>,
): Promise<Answer> {
  const member = membership.all().find((known) => encodeURIComponent(`${known[by]}`) === given);
  return member === undefined ? fail(404, `not found, pd: ${given}`) : work(member);
}

/** Hands over to one of `wanted` that answers: without one, the cluster would stand still for nothing. */
async function handOver(membership: Membership, wanted: readonly Member[], done: string): Promise<Answer> {
  const isHealthy = await Promise.all(wanted.map((member) => membership.isHealthy(member)));
  const next = wanted[isHealthy.indexOf(true)];
  if (next === undefined) return fail(500, "no valid pd to transfer the leader to: none answers");
  if (next.name !== membership.self().name) await membership.resign(next.name);
  return ok(done);
}

async function remove(membership: Membership, member: Member): Promise<Answer> {
  if (await membership.isHealthy(member)) return fail(400, `pd ${member.name} runs: stop it first`);
  const refusal = await membership.remove(member.name);
  if (refusal !== undefined) return fail(400, `pd ${member.name} stays: ${refusal}`);
  return ok(`removed, pd: ${member.name}`);
}

export const MEMBER_ROUTES: Routes = {
  "GET members": ({ cluster, membership }) => {
    const leader = memberJson(membership.self());
    const members = membership.all().map(memberJson);
    return ok({ header: { cluster_id: cluster.id }, members, leader, etcd_leader: leader });
  },
  "GET leader": ({ membership }) => ok(memberJson(membership.self())),
  "GET health": async ({ membership }) => {
    const rows = membership.all().map(async (member) => ({
      name: member.name,
      member_id: member.id,
      client_urls: [...member.clientUrls],
      health: await membership.isHealthy(member),
    }));
    return ok(await Promise.all(rows));
  },
  "POST leader/resign": ({ membership }) => {
    const others = membership.all().filter(({ name }) => name !== membership.self().name);
    return handOver(membership, others, "The resign command is submitted.");
  },
  "POST leader/transfer/{}": ({ membership }, { args: [name] }) =>
    withMember(membership, "name", name, (next) => handOver(membership, [next], "The transfer command is submitted.")),
  "DELETE members/name/{}": ({ membership }, { args: [name] }) =>
    withMember(membership, "name", name, (member) => remove(membership, member)),
  "DELETE members/id/{}": ({ membership }, { args: [id] }) =>
    withMember(membership, "id", id, (member) => remove(membership, member)),
};
