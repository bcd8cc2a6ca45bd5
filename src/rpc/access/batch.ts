/**
 * The commands inside a BatchCommands message: those that are refused get their own answers, in the
 * field by which each reports errors, so that the others and the stream go on.
 */
import { ok } from "../../base/index.js";
import { tikvpb } from "../../format/pb/index.js";
import type { AccessDecision } from "./authorizer.js";

const TEXT = new Set("RawGet RawPut RawBatchPut RawDelete RawBatchDelete RawDeleteRange DeleteRange Import".split(" "))
  .add("RawCoprocessor")
  .add("FlashbackToVersion")
  .add("PrepareFlashbackToVersion");
const SEVERAL = new Set(["Prewrite", "PessimisticLock", "PessimisticRollback", "Flush"]);

/** Returns the response of a refused command. */
function answerTo(command: string, text: string): object {
  const error = { abort: text };
  if (TEXT.has(command)) return { error: text };
  if (SEVERAL.has(command)) return { errors: [error] };
  if (command === "RawBatchGet") return { pairs: [{ error }] };
  if (command === "RawScan" || command === "RawBatchScan") return { kvs: [{ error }] };
  return command === "Coprocessor" ? { otherError: text } : { error };
}

/** Commands without a unary method of their own name. */
const SAME_NAME = /^(Raw|Coprocessor$|BroadcastTxnStatus$|GetHealthFeedback$)/;

function methodOf(command: string): string {
  if (SAME_NAME.test(command)) return command;
  return command === "PessimisticRollback" ? "KVPessimisticRollback" : `Kv${command}`;
}

/** A message, in two parts; undefined = nothing is in it. */
export interface BatchParts {
  /** For the client: answers to what was refused. */
  readonly answer: ReturnType<typeof tikvpb.BatchCommandsResponse.encode> | undefined;
  /** For the server: what was allowed. */
  readonly rest: object | undefined;
}

type Command = NonNullable<tikvpb.BatchCommandsRequest.Request["cmd"]>;

/** Returns a promise only if `authorize` does. */
export function checkBatch(
  message: object,
  authorize: (method: string, request: object) => AccessDecision | Promise<AccessDecision>,
): BatchParts | Promise<BatchParts> {
  const batch = message as tikvpb.BatchCommandsRequest;
  const commands = batch.requests.map((request) => tikvpb.BatchCommandsRequest.Request.create(request).cmd);
  const admissions = commands.map((cmd, index) => {
    const body = (cmd && batch.requests[index]?.[cmd]) ?? {};
    return cmd === undefined || cmd === "Empty" ? ok(body) : authorize(methodOf(cmd), body);
  });
  return admissions.some((admission) => admission instanceof Promise)
    ? Promise.all(admissions).then((all) => partsOf(batch, commands, all))
    : partsOf(batch, commands, admissions as AccessDecision[]);
}

function partsOf(
  batch: tikvpb.BatchCommandsRequest,
  commands: readonly (Command | undefined)[],
  admissions: readonly AccessDecision[],
): BatchParts {
  const rest = { ...batch, requests: [] as object[], requestIds: [] as unknown[] };
  const refused = { responses: [] as object[], requestIds: [] as unknown[] };
  admissions.forEach((admission, index) => {
    const [cmd, id] = [commands[index], batch.requestIds[index]];
    if (admission.ok) {
      // Only the command that was checked: a request may hold several.
      rest.requests.push(cmd === undefined ? {} : { [cmd]: admission.value });
      rest.requestIds.push(id);
    } else {
      refused.responses.push({ [cmd as Command]: answerTo(cmd as Command, admission.error) });
      refused.requestIds.push(id);
    }
  });
  const hasRest = rest.requests.length > 0 || refused.responses.length === 0;
  return {
    answer:
      refused.responses.length === 0
        ? undefined
        : tikvpb.BatchCommandsResponse.encode(refused as tikvpb.IBatchCommandsResponse),
    rest: hasRest ? rest : undefined,
  };
}
