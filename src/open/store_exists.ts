/** Whether a path holds a store already, for those who must not create one. It changes nothing there. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { errorMessage, rethrowAssertion, TikvError } from "../base/index.js";

/** The folders of members (node/layout.ts). Any of them may be all that a directory has left. */
const MEMBER = /^(etcd|(pd|store)(-\d+)?)$/;
const SIGNS = ["CURRENT", "RUTILE_MANIFEST", "HOST", "db/CURRENT", "db/RUTILE_MANIFEST"];

function membersIn(path: string): string[] {
  try {
    return readdirSync(path).filter((name) => MEMBER.test(name));
  } catch (error) {
    rethrowAssertion(error);
    // A directory that cannot be listed may still be entered.
    return ["pd", "store"];
  }
}

/** Returns whether a PD or a store has run in a folder of `path`. Throws RUTILE:Engine:Io if it may not look. */
export function holdsData(path: string): boolean {
  const names = membersIn(path).flatMap((member) => SIGNS.map((sign) => join(member, sign)));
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
