export {
  listenStatus,
  type OnlineKey,
  type StatusOptions,
  type StatusServer,
  type StatusSources,
} from "./http.js";
