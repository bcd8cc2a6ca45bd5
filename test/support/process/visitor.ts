/**
 * A program that becomes the user `uid` with the groups `gid…`, and prints what each target answers, as JSON.
 * Arguments: uid[,gid…] and targets, which are http://…, grpc://host:port, or rutile://host:port for a read.
 */
import { once } from "node:events";
import { get } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "../../../src/client/index.js";

async function askHttp(url: string): Promise<string> {
  const [response] = await once(get(url), "response");
  return `${response.statusCode} ${Buffer.concat(await response.toArray()).toString("utf8", 0, 500)}`;
}

async function askGrpc(address: string): Promise<string> {
  const session = connectHttp2(`http://${address}`);
  const call = session.request({ ":method": "POST", ":path": "/no.Such/Method", "content-type": "application/grpc" });
  const [headers] = await once(call.end(), "response");
  return `${headers["grpc-status"]} ${decodeURI(headers["grpc-message"])}`;
}

async function read(address: string): Promise<string> {
  const client = await connect(address);
  await client.get("k").finally(() => client.close());
  return "read";
}

function visit(target: string): Promise<string> {
  const [scheme, address = ""] = target.split("://");
  const answer = scheme === "http" ? askHttp(target) : scheme === "grpc" ? askGrpc(address) : read(address);
  return answer.catch(({ code, message }) => `${code} ${message}`);
}

const [ids = "", ...targets] = process.argv.slice(2);
const [uid = 0, ...groups] = ids.split(",").map(Number);
// Loads all code first: the checkout may be closed to the user.
await Promise.all(targets.filter((target) => target.startsWith("rutile:")).map(visit));
process.setgroups?.(groups);
process.setgid?.(uid);
process.setuid?.(uid);
console.log(JSON.stringify(await Promise.all(targets.map(visit))));
process.exit(0);
