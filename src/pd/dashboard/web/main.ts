/** Starts the dashboard; index.html loads it. */

import { App } from "./app.js";
import { HEAT } from "./views/heat.js";
import { KEYS } from "./views/keys.js";
import { LOCKS } from "./views/locks.js";
import { OPERATORS } from "./views/operators.js";
import { OVERVIEW } from "./views/overview.js";
import { QUEUES } from "./views/queues.js";
import { REGIONS } from "./views/regions.js";
import { SETTINGS } from "./views/settings.js";
import { SLOW } from "./views/slow.js";
import { TRAFFIC } from "./views/traffic.js";
import { TRANSACTIONS } from "./views/transactions.js";
import { USAGE } from "./views/usage.js";

const VIEWS = {
  overview: OVERVIEW,
  heat: HEAT,
  traffic: TRAFFIC,
  regions: REGIONS,
  operators: OPERATORS,
  transactions: TRANSACTIONS,
  slow: SLOW,
  keys: KEYS,
  queues: QUEUES,
  locks: LOCKS,
  usage: USAGE,
  settings: SETTINGS,
};

function byId(id: string): HTMLElement {
  return document.getElementById(id) as HTMLElement;
}

// Following this link would put "#content" in place of the view's address.
byId("skip").addEventListener("click", (event) => {
  event.preventDefault();
  byId("content").focus();
});

new App(VIEWS, byId("content"), byId("state"), [...byId("views").querySelectorAll("a")]).start();
