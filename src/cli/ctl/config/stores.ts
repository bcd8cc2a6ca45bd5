/** `rutile ctl config --store`: asks and changes running stores on their status ports. */
import { err, errorMessage, ok, type Result, rethrowAssertion, ToolError } from "../../../base/index.js";
import { startTimer } from "../../../base/timers/index.js";
import type { PdClient } from "../../../pd_client/index.js";
import type { HttpRequest } from "../../../rpc/tls/index.js";
import type { OnlineKey } from "../../../store/status/index.js";
import { mustPd } from "../../../tools/import_export/index.js";
import { idOf } from "../arguments.js";
import type { CtlContext } from "../context.js";
import type { Row } from "../output.js";

export type StoreChoice = number | "all";

export function storeChoiceOf(text: string): StoreChoice {
  return text === "all" ? text : idOf(text);
}

/** Returns the text of a store's answer, or why it is none. */
async function ask(
  context: CtlContext,
  pd: PdClient,
  address: string,
  path: string,
  request: HttpRequest,
): Promise<Result<string, string>> {
  if (address === "") return err("it has no status address (server.status-addr)");
  const { askHttp } = await import("../../../rpc/tls/index.js");
  const late = new AbortController();
  const { timeout } = context.options;
  const timer = startTimer(() => late.abort(), timeout * 1000);
  try {
    const answer = await askHttp(address, path, { ...request, signal: late.signal }, pd.tls);
    return answer.ok ? ok(answer.text) : err(answer.text.trim());
  } catch (error) {
    rethrowAssertion(error);
    const why = late.signal.aborted ? `no response within ${timeout} s` : errorMessage(error);
    return err(`${address}: ${why}`);
  } finally {
    timer.stop();
  }
}

/** Asks each chosen store, prints the rows of those that answer, and then fails for the others. */
function askStores(
  context: CtlContext,
  choice: StoreChoice,
  [path, request]: readonly [string, HttpRequest],
  rowsOf: (text: string) => readonly Row[],
): Promise<void> {
  const work = async (pd: PdClient): Promise<void> => {
    const all = mustPd(await pd.getAllStores(false));
    const stores = all.filter(({ id }) => choice === "all" || id === choice).sort((a, b) => a.id - b.id);
    if (stores.length === 0) throw new ToolError("no such store in PD; `rutile ctl stores` lists the stores");
    const answers = await Promise.all(
      stores.map(async ({ id, statusAddress }) => {
        return { store: id, answer: await ask(context, pd, statusAddress, path, request) };
      }),
    );
    const rows = answers.flatMap(({ answer, store }) =>
      answer.ok ? rowsOf(answer.value).map((row) => ({ store, ...row })) : [],
    );
    if (rows.length > 0) context.print(rows);
    const failures = answers.flatMap(({ answer, store }) => (answer.ok ? [] : [`store ${store}: ${answer.error}`]));
    if (failures.length > 0) throw new ToolError(failures.join("; "));
  };
  return context.guard(() => context.usePd(work));
}

export function showStores(context: CtlContext, choice: StoreChoice): Promise<void> {
  return askStores(context, choice, ["/config/online", {}], (text) =>
    (JSON.parse(text) as OnlineKey[]).map(({ key, source, value }) => {
      return { key, value: value as Row[string], source };
    }),
  );
}

/** Each store takes all of `body` or nothing; null gives a key its configured value back. */
export function changeStores(context: CtlContext, choice: StoreChoice, body: object, persist: boolean): Promise<void> {
  const request = [`/config?persist=${persist}`, { method: "POST", body }] as const;
  return askStores(context, choice, request, () => [{ ok: true }]);
}
