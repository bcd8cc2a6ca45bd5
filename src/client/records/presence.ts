/** Names this process in what it holds, and tells whether the process of another holder has ended. */
import { hostname } from "node:os";

/** The most letters of a mark, all of which are ASCII and need no escape in JSON. */
export const MARK_LENGTH_MAX = 200;
const HOST_LENGTH_MAX = 64;

export interface Presence {
  /** PERSISTED in leases: `PID@HOST`, and behind a space whatever `hasEnded` needs. */
  mark(): string | undefined;
  /** Returns true only if the process of a mark can never act on this store again. Absent where nobody can tell. */
  readonly hasEnded?: (mark: string) => boolean;
}

export const NAMELESS: Presence = { mark: () => undefined };

let ownName: string | undefined;

/** Returns `PID@HOST`. */
export function processName(): string {
  ownName ??= `${process.pid}@${hostName()}`;
  return ownName;
}

function hostName(): string {
  try {
    return hostname()
      .replace(/[^\w.-]/g, "_")
      .slice(0, HOST_LENGTH_MAX);
  } catch {
    // A sandbox may keep it secret.
    return "";
  }
}

/** On a cluster the name only serves people: machines that were cloned have the same processes. */
export const BY_NAME: Presence = { mark: processName };

export function isGone(presence: Presence, mark: string | undefined): boolean {
  return mark !== undefined && presence.hasEnded?.(mark) === true;
}

/** Returns `PID@HOST` of a mark. */
export function nameIn(mark: string | undefined): string | undefined {
  return mark?.split(" ", 1)[0];
}
