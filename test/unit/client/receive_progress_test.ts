/** Whether an answer is on its way, and how many pairs to ask for. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../src/base/index.js";
import { ResponseSizes } from "../../../src/client/region/response_sizes.js";
import { ReceiveProgress } from "../../../src/client/rpc/receive_progress.js";

test("an answer is under way while parts of it come", () => {
  const arrivals = new ReceiveProgress();
  assert.is(arrivals.isReceiving(0), false, "no connection");
  const socket = { bytesRead: 0 };
  arrivals.watch(socket);
  socket.bytesRead = 100;
  assert.is(arrivals.isReceiving(0), false, "pings are no answer");
  socket.bytesRead = 5000;
  assert.is(arrivals.isReceiving(1000), true);
  assert.is(arrivals.isReceiving(5900), true, "a pause");
  assert.is(arrivals.isReceiving(6000), false, "it has stopped");
  socket.bytesRead = 5001;
  assert.is(arrivals.isReceiving(7000), true, "and goes on");
  arrivals.onResponse();
  assert.is(arrivals.isReceiving(7001), false, "it is complete");
  arrivals.watch({ bytesRead: 2000 });
  assert.is(arrivals.isReceiving(7002), true, "another connection counts anew");
});

test("large pairs count at once, small ones by and by", () => {
  const sizes = new ResponseSizes();
  assert.is(sizes.fit(256), 256);
  sizes.note(256, 256 * 100);
  assert.is(sizes.fit(256), 256);
  sizes.note(4, 4 * MIB);
  assert.is(sizes.fit(256), 4);
  sizes.note(4, 400);
  assert.is(sizes.fit(256), 8);
  sizes.note(1, 64 * MIB);
  assert.is(sizes.fit(256), 1);
});

test.run();
