export { ClientKeyReader, type KeyReader } from "./keys.js";
export { type PageDeps, pageListener } from "./listener.js";
export { StoreHttp } from "./stores.js";
