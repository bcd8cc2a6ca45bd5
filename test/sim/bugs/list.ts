/** All bugs that can be planted. */

import { LINK_BUGS } from "../calls/bugs.js";
import { QUEUE_BUGS } from "../queue/bugs.js";
import { SUM_BUGS } from "../sums/bugs.js";
import { BY_STORE_BUGS } from "../txn/bugs.js";
import { WAIT_BUGS } from "../waits/bugs.js";
import { APPLY_BUGS } from "./apply.js";
import type { Bug } from "./bug.js";
import { CLIENT_BUGS } from "./client.js";
import { COLD_BUGS } from "./cold.js";
import { DEAD_SPAN_BUGS } from "./dead_spans.js";
import { EXPIRY_BUGS } from "./expiry.js";
import { FEED_BUGS } from "./feed.js";
import { LIVENESS_BUGS } from "./liveness.js";
import { LOCK_BUGS } from "./locks.js";
import { MERGE_BUGS } from "./merge.js";
import { OPERATION_BUGS } from "./operations.js";
import { RAFT_BUGS } from "./raft.js";
import { RAFTSTORE_BUGS } from "./raftstore.js";
import { RAW_BUGS } from "./raw.js";
import { RECOVERY_BUGS } from "./recovery.js";
import { SERIAL_BUGS } from "./serial.js";
import { TXN_BUGS } from "./txn.js";
import { WATCH_BUGS } from "./watch.js";

export const BUGS: readonly Bug[] = [
  ...RAFT_BUGS,
  ...RAW_BUGS,
  ...COLD_BUGS,
  ...APPLY_BUGS,
  ...RAFTSTORE_BUGS,
  ...MERGE_BUGS,
  ...LIVENESS_BUGS,
  ...RECOVERY_BUGS,
  ...TXN_BUGS,
  ...SERIAL_BUGS,
  ...SUM_BUGS,
  ...BY_STORE_BUGS,
  ...EXPIRY_BUGS,
  ...DEAD_SPAN_BUGS,
  ...OPERATION_BUGS,
  ...CLIENT_BUGS,
  ...LINK_BUGS,
  ...QUEUE_BUGS,
  ...FEED_BUGS,
  ...WATCH_BUGS,
  ...LOCK_BUGS,
  ...WAIT_BUGS,
];
