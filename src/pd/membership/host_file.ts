/**
 * A host's persistent state in PD's directory. A directory without it has never been part of several hosts.
 *
 * PERSISTED: the file HOST, as JSON; the etcd member has the folder `etcd-EPOCH` beside it. The file CONFLICT has
 * one line: why the host does not start.
 */

import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { errorMessage, isJsonObject, TikvError } from "../../base/index.js";
import { replaceFileSync, syncParents } from "../../base/os/index.js";
import { rutilepb } from "../../format/pb/index.js";
import { type HostFile, TASKS } from "./rules/memory.js";
import { assignmentFromPb, rosterFromPb } from "./wire.js";

const NAME = "HOST";
const FORMAT = 1;
const CONFLICT = "CONFLICT";

function hasHostFile(dir: string): boolean {
  return dir !== "" && existsSync(join(dir, NAME));
}

function parse(text: string): HostFile {
  const json: unknown = JSON.parse(text);
  if (!isJsonObject(json)) throw new Error("it is not an object");
  const { droppedMemberId, format, id, peerPort, roster, seat, token } = json;
  if (format !== FORMAT) throw new Error(`it has format ${format}, and this version reads ${FORMAT}`);
  const task = TASKS.find((known) => known === json.task);
  const hasTexts = typeof id === "string" && typeof droppedMemberId === "string";
  if (!hasTexts || typeof peerPort !== "number" || !isJsonObject(roster) || task !== json.task)
    throw new Error("a field is missing or wrong");
  // A round trip through the codec checks the types of the fields.
  const { Roster, Seat } = rutilepb;
  return {
    ...{ id, peerPort, droppedMemberId, task },
    roster: rosterFromPb(Roster.decode(Roster.encode(roster).finish())),
    seat: assignmentFromPb(isJsonObject(seat) ? Seat.decode(Seat.encode(seat).finish()) : null),
    token: typeof token === "string" ? token : undefined,
  };
}

/** Throws RUTILE:Host:File if the file is there and cannot be used. */
export function readHostFile(dir: string): HostFile | undefined {
  if (!hasHostFile(dir)) return undefined;
  const path = join(dir, NAME);
  try {
    return parse(readFileSync(path, "utf8"));
  } catch (cause) {
    throw new TikvError("RUTILE:Host:File", `cannot read ${path}: ${errorMessage(cause)}`, {
      cause,
    });
  }
}

function replace(dir: string, name: string, text: string): void {
  const path = join(dir, name);
  const isFirst = !existsSync(path);
  try {
    replaceFileSync(path, `${text}\n`);
    if (isFirst) syncParents(dir);
  } catch (cause) {
    throw new TikvError("RUTILE:Engine:Io", `cannot write ${path}: ${errorMessage(cause)}`, {
      cause,
    });
  }
}

/** Replaces the file as a whole and durably, or removes it. Throws RUTILE:Engine:Io. */
export function writeHostFile(dir: string, file: HostFile | undefined): void {
  if (file === undefined) rmSync(join(dir, NAME), { force: true });
  else replace(dir, NAME, JSON.stringify({ format: FORMAT, ...file }, null, 2));
}

/** Throws RUTILE:Engine:Io. */
export function writeConflict(dir: string, text: string): void {
  if (dir !== "") replace(dir, CONFLICT, text);
}

/** Returns why the host must not start; undefined if it may. */
export function readConflict(dir: string): string | undefined {
  const path = join(dir, CONFLICT);
  if (dir === "" || !existsSync(path)) return undefined;
  return `${readFileSync(path, "utf8").trim()} (this host stays down while ${path} exists)`;
}
