/**
 * What a host remembers in PD's directory. A directory without it has never been part of several hosts.
 *
 * PERSISTED: the file HOST, as JSON; the member of etcd has the folder `etcd-EPOCH` beside it.
 */

import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { errorMessage, isJsonObject, TikvError } from "../base/index.js";
import { replaceFileSync, syncParents } from "../host/index.js";
import { rutilepb } from "../pb/index.js";
import type { Roster, Seat } from "./rules/roster.js";
import { rosterFromPb, seatFromPb } from "./wire.js";

const NAME = "HOST";
const FORMAT = 1;
/** `move`: PD's data is on its way into etcd. `restore`: so is the copy in the folder of the former member. */
const TASKS = ["move", "restore"] as const;

export interface HostFile {
  readonly id: string;
  /** The port on which its member of etcd listens if the configuration leaves it open. */
  readonly peerPort: number;
  readonly roster: Roster;
  readonly seat?: Seat | undefined;
  /** Set for a member that founds its etcd: all founders of one etcd have the same. */
  readonly token?: string | undefined;
  readonly droppedMemberId: string;
  /** What the next start must finish. */
  readonly task?: (typeof TASKS)[number] | undefined;
}

function hasHostFile(dir: string): boolean {
  return dir !== "" && existsSync(join(dir, NAME));
}

function parse(text: string): HostFile {
  const json: unknown = JSON.parse(text);
  if (!isJsonObject(json)) throw new Error("it is no object");
  const { droppedMemberId, format, id, peerPort, roster, seat, token } = json;
  if (format !== FORMAT)
    throw new Error(`it has format ${format}, and this version reads ${FORMAT}`);
  const task = TASKS.find((known) => known === json.task);
  const hasTexts = typeof id === "string" && typeof droppedMemberId === "string";
  if (!hasTexts || typeof peerPort !== "number" || !isJsonObject(roster) || task !== json.task)
    throw new Error("a field is missing or wrong");
  // The way through the codec checks the types of the fields.
  const { Roster, Seat } = rutilepb;
  return {
    ...{ id, peerPort, droppedMemberId, task },
    roster: rosterFromPb(Roster.decode(Roster.encode(roster).finish())),
    seat: seatFromPb(isJsonObject(seat) ? Seat.decode(Seat.encode(seat).finish()) : null),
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

/** Replaces the file as a whole and durably. Throws RUTILE:Engine:Io. */
export function writeHostFile(dir: string, file: HostFile): void {
  const path = join(dir, NAME);
  const isFirst = !hasHostFile(dir);
  try {
    replaceFileSync(path, `${JSON.stringify({ format: FORMAT, ...file }, null, 2)}\n`);
    if (isFirst) syncParents(dir);
  } catch (cause) {
    throw new TikvError("RUTILE:Engine:Io", `cannot write ${path}: ${errorMessage(cause)}`, {
      cause,
    });
  }
}

export function removeHostFile(dir: string): void {
  rmSync(join(dir, NAME), { force: true });
}
