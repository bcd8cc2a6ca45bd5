export { listenStatus, type OnlineKey, type OtherStores, type StatusServer, type StatusSources } from "./http.js";
