/** PD's HTTP API: whether any one host may fail now. Rutile only. */
import { ok, type Routes } from "./route.js";

export const TOLERANCE_ROUTES: Routes = {
  "GET tolerance": async ({ verdict }) => ok(await verdict()),
};
