export type { StoreFacts } from "./admit.js";
export { accessInterceptor, guardedListener } from "./interceptor.js";
export { remedyForIdle } from "./ranges.js";
export { AccessRules } from "./rules.js";
