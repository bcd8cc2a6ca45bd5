/**
 * Keeps a new member that was given no access rules out of a cluster that has some. Each member enforces only its own
 * rules, so this one would let every certificate do everything. After the first start, its directory remembers them.
 */
import { checksClients, type PdConfig, type TikvConfig, variableOf, withoutScheme } from "../../base/config/index.js";
import { isJsonObject, type Logger, NULL_LOGGER, TikvError } from "../../base/index.js";
import { sleep } from "../../base/timers/index.js";
import { askPdAt, type PdClient } from "../../pd_client/index.js";
import type { ClientTls } from "../../rpc/tls/index.js";
import { openTls } from "../tls.js";

const KEY = "security.access-rules";
const ASK_TIMEOUT_MS = 5000;
const RETRY_MS = 1000;
const SERVER_ERROR = 500;

/** Returns whether a member tells clients apart, and its user has said nothing about their rights. */
export function omitsRules(values: PdConfig | TikvConfig, given: ReadonlySet<string> | undefined): boolean {
  return checksClients(values) && values[KEY].length === 0 && given?.has(KEY) === false;
}

/** Returns why the PD at `url` has not answered; undefined if it has no rules. Throws RUTILE:Start:Insecure. */
async function refuseIfRules(url: string, tls: ClientTls | undefined): Promise<string | undefined> {
  const address = withoutScheme(url);
  const answer = await askPdAt(address, tls, "config", { signal: AbortSignal.timeout(ASK_TIMEOUT_MS) });
  // A PD that refuses this question to a member's certificate also refuses the member.
  if (!answer.ok) return (answer.error.status ?? SERVER_ERROR) >= SERVER_ERROR ? answer.error.reason : undefined;
  const security = isJsonObject(answer.value) ? answer.value.security : undefined;
  const rules = isJsonObject(security) ? security["access-rules"] : undefined;
  if (!Array.isArray(rules) || rules.length === 0) return undefined;
  const advice = `give it the same rules, or ${variableOf(KEY)}='[]' to let every certificate do everything here`;
  throw new TikvError("RUTILE:Start:Insecure", `PD at ${address} has ${KEY}, which this new member lacks; ${advice}`);
}

/** For a new store, before it registers. Waits until the leading PD answers. Throws RUTILE:Start:Insecure. */
export async function refuseRulesOfLeader(pd: PdClient, logger: Logger, signal: AbortSignal): Promise<void> {
  for (;;) {
    const members = await pd.getMembers();
    const url = members.ok ? members.value.find(({ isLeader }) => isLeader)?.clientUrls[0] : undefined;
    const reason = url === undefined ? "no PD leads" : await refuseIfRules(url, pd.tls);
    if (reason === undefined) return;
    logger.warn("the new store waits for PD to tell whether the cluster has access rules", { reason });
    await sleep(RETRY_MS);
    signal.throwIfAborted();
  }
}

/**
 * For a new host, before it joins, so that a refusal leaves no member behind. It waits for nobody, because all hosts
 * may be new and name each other. Throws RUTILE:Start:Insecure.
 */
export async function refuseRulesOfHosts(values: PdConfig): Promise<void> {
  // PD reads the same files, and reports on them.
  const tls = openTls(values, NULL_LOGGER)?.client;
  await Promise.all(values.join.map((url) => refuseIfRules(url, tls)));
}
