/**
 * A worker in place of engine/rocksdb/worker.ts that answers nothing. With RUTILE_TEST_WORKER=throw
 * in its environment it ends with an error at the first message.
 */
import { starter } from "../../../src/base/os/index.js";

starter().port.on("message", () => {
  if (process.env.RUTILE_TEST_WORKER === "throw") {
    throw new Error("thrown by the test's worker");
  }
});
