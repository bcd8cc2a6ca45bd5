/** The version of this program; a test compares it with package.json. */
export const VERSION = "0.8.0";
