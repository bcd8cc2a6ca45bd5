/** What a start and the thread of backup.restore-if-empty tell each other. */
import type { Loaded } from "../../../base/config/index.js";
import type { NodeDirs } from "../../layout.js";

export interface RestoreTask extends Pick<Loaded<"start">, "given" | "values"> {
  readonly dirs: NodeDirs;
}

export type RestoreNews =
  | { readonly kind: "log"; readonly level: "info" | "warn"; readonly text: string }
  /** The last message. The store of the restore has stopped. */
  | { readonly kind: "ended"; readonly failure: string | undefined };
