/**
 * `@variants REQUEST_BATCH=on,off`: whether the servers that a test starts serve requests together,
 * or each by itself (server.enable-request-batch). What clients are answered is the same.
 */
const { REQUEST_BATCH = "on" } = process.env;
if (REQUEST_BATCH !== "on" && REQUEST_BATCH !== "off") {
  throw new Error(`REQUEST_BATCH=${REQUEST_BATCH} is neither on nor off`);
}

export const ENABLE_REQUEST_BATCH = REQUEST_BATCH === "on";
