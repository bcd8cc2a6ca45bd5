/** What systems, file managers and the consoles of buckets put into a folder without being asked. */

/** In lower case: Windows and macOS do not tell the cases apart. */
const NAMES = new Set([
  ...["lost+found", ".directory", ".snapshot", ".snapshots", ".zfs"],
  ...[".ds_store", ".localized", ".fseventsd", ".spotlight-v100", ".temporaryitems", ".trashes"],
  ...[".documentrevisions-v100", ".volumeicon.icns", ".apdisk", ".appledouble", "icon\r"],
  ...[".metadata_never_index", ".com.apple.timemachine.donotpresent"],
  ...["thumbs.db", "ehthumbs.db", "desktop.ini", "$recycle.bin", "system volume information"],
  ...["@eadir", "#recycle", "#snapshot", ".stfolder", ".dropbox"],
  ...[".keep", ".gitkeep", ".bzempty", ".emptyfolderplaceholder"],
]);
/** Attributes of macOS on other file systems, a trash of Linux, and the two markers of a folder in S3. */
const PATTERN = /^\._|^\.trash-\d+(\/|$)|(\/|_\$folder\$)$/;

/**
 * Returns whether a folder that has this entry still counts as empty. As in a listing of S3, the name may
 * lead into a folder by slashes.
 */
export function isClutter(name: string): boolean {
  const lower = name.toLowerCase();
  return NAMES.has(lower.split("/", 1)[0] as string) || PATTERN.test(lower);
}
