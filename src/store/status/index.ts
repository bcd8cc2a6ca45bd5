export { listenStatus, type OnlineKey, type StatusServer, type StatusSources } from "./http.js";
