/** The sections of a collection's keys. A key in one of them is never a queue's, whatever else it looks like. Pure. */
import { type KeyPart, SECTION } from "../../format/codec/index.js";

/** Returns the collection and section to which an array key would belong. */
export function sectionIn([name, part]: readonly KeyPart[]):
  | { readonly name: string; readonly section: string }
  | undefined {
  const section = Object.values(SECTION).find((it) => it === part);
  return typeof name === "string" && section !== undefined ? { name, section } : undefined;
}
