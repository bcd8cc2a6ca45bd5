/** What the command line needs, and `rutile/testing` does not publish. */
export { runTestUp } from "./up.js";
