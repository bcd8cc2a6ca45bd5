/**
 * Identifies this process in its leases by a string, its *mark*, and tells whether the process behind another mark has
 * ended.
 */
import { hostname } from "node:os";

/** The maximum length of a mark. Its characters are ASCII, and need no escaping in JSON. */
export const MARK_LENGTH_MAX = 200;
const HOST_LENGTH_MAX = 64;

export interface Presence {
  /** PERSISTED in leases: `PID@HOST`, followed by a space and whatever `hasEnded` needs. */
  mark(): string | undefined;
  /**
   * Returns true only if the process of a mark can never act on this store again. Absent if that cannot be determined.
   */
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
    // A sandbox may deny access to the host name.
    return "";
  }
}

/**
 * On a cluster the mark is only for display. It proves nothing, because cloned machines have the same names and PIDs.
 */
export const BY_NAME: Presence = { mark: processName };

export function isGone(presence: Presence, mark: string | undefined): boolean {
  return mark !== undefined && presence.hasEnded?.(mark) === true;
}

/** Returns `PID@HOST` of a mark. */
export function nameIn(mark: string | undefined): string | undefined {
  return mark?.split(" ", 1)[0];
}
