/** For the server, which loads the coprocessor with its first request. */
export { jobOf, RefusedRequest } from "./jobs.js";
