/** Requests to the HTTP API of an embedded PD. */
import { request } from "node:http";
import type { Json } from "../../../src/pd/server/http/json.js";
import type { TestPd } from "./embedded.js";

/** Parsed JSON, for tests that look into it. */
export type AnyJson = { readonly [key: string]: AnyJson } & {
  readonly [at: number]: AnyJson;
} & Json;

export interface HttpReply {
  readonly status: number;
  readonly json: AnyJson;
}

/** Sends a request below /pd/api/; `body` becomes JSON. As Go's client does, a GET may have one. */
export async function ask(pd: TestPd, method: string, path: string, body?: unknown): Promise<HttpReply> {
  const text = body === undefined ? "" : JSON.stringify(body);
  return new Promise((resolve, reject) => {
    const options = { method, headers: { "content-length": Buffer.byteLength(text) } };
    const url = `http://${pd.pd.address}/pd/api/${path}`;
    const call = request(url, options, (response) => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("end", () => {
        const json = JSON.parse(Buffer.concat(chunks).toString("utf8")) as AnyJson;
        resolve({ status: response.statusCode ?? 0, json });
      });
    });
    call.on("error", reject);
    call.end(text);
  });
}

/** As `ask`; throws unless the answer is 200, and returns its JSON. */
export async function mustAsk(pd: TestPd, method: string, path: string, body?: unknown): Promise<AnyJson> {
  const { json, status } = await ask(pd, method, path, body);
  if (status !== 200) throw new Error(`${method} ${path}: ${status} ${JSON.stringify(json)}`);
  return json;
}
