/** Whether a path holds a store already, for those who must not create one. It changes nothing there. */
import { statSync } from "node:fs";
import { join } from "node:path";
import { errorMessage, TikvError } from "../base/index.js";

/** PD's files are the first that a new directory gets (node/layout.ts). The last three are left if it has lost some. */
const SIGNS = ["pd/CURRENT", "pd/HOST", "pd-1/CURRENT", "pd/RUTILE_MANIFEST", "store/db/CURRENT", "store-1/db/CURRENT"];

/** Returns whether PD has run in `path`, alone or as one of several. Throws RUTILE:Engine:Io if it may not look. */
export function holdsData(path: string): boolean {
  return SIGNS.some((name) => {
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
