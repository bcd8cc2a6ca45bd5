/**
 * The level of a PD's log. It belongs to the process and not to the cluster, so each member answers
 * `POST admin/log` for itself, and a change ends with the process. Source: pd server/api/log.go.
 */
import type { RequestListener } from "node:http";
import { rethrowAssertion } from "../../../base/index.js";
import { readBody } from "../../../rpc/net/index.js";
import type { PdDeps } from "../deps.js";
import { parsed, sendJson } from "./api.js";
import { logLevelOf } from "./config.js";

const BODY_MAX_BYTES = 1024;

/** Returns a listener that answers `POST admin/log` and leaves all other requests to `rest`. */
export function withLogLevel({ setLogLevel }: Pick<PdDeps, "setLogLevel">, rest: RequestListener): RequestListener {
  return (request, response) => {
    const [path] = (request.url ?? "").split("?", 1);
    if (path !== "/pd/api/v1/admin/log" || request.method !== "POST" || setLogLevel === undefined) {
      rest(request, response);
      return;
    }
    const answer = (text: string | undefined): void => {
      const level = logLevelOf(parsed(text)?.value);
      if (level.ok) setLogLevel(level.value);
      if (level.ok) sendJson(response, 200, "The log level is updated.");
      else sendJson(response, 400, `${level.error}, as a JSON string`);
    };
    readBody(request, BODY_MAX_BYTES).then(answer, (error: unknown) => {
      rethrowAssertion(error);
      response.destroy();
    });
  };
}
