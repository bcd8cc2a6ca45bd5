/** Checks whether a path already holds a store, for callers that must not create one. It changes nothing there. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { errorMessage, rethrowAssertion, TikvError } from "../base/index.js";

/** The folders of members (node/layout.ts). Any one of them may be all that is left of a store. */
const MEMBER = /^(etcd|(pd|store)(-\d+)?)$/;
const MARKER_FILES = ["CURRENT", "RUTILE_MANIFEST", "HOST", "db/CURRENT", "db/RUTILE_MANIFEST"];

function membersIn(path: string): string[] {
  try {
    return readdirSync(path).filter((name) => MEMBER.test(name));
  } catch (error) {
    rethrowAssertion(error);
    // A directory without permission to list it may still permit access to its entries.
    return ["pd", "store"];
  }
}

/** Returns whether a PD or a store has run in a folder of `path`. Throws RUTILE:Engine:Io if access is denied. */
export function holdsData(path: string): boolean {
  const names = membersIn(path).flatMap((member) => MARKER_FILES.map((marker) => join(member, marker)));
  return names.some((name) => {
    try {
      return statSync(join(path, name)).isFile();
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code !== "EACCES") return false;
      const text = `cannot read the store in ${path}: ${errorMessage(cause)}`;
      throw new TikvError("RUTILE:Engine:Io", `${text}; check the permissions of its files`, {
        cause,
      });
    }
  });
}
