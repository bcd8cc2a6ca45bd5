/** The face for all commands of ctl. It loads nothing of a store. */
export { engineFlags, type RestoreRequest, restoreCommand, sourceOf } from "./command.js";
export { HIGHEST_LIMITS } from "./keys.js";
export { hasMark, MARK_FILE, readMark, refuseUnfinished, unfinishedText } from "./mark.js";
