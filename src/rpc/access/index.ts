export type { StoreFacts } from "./authorizer.js";
export { certificateGate } from "./certificate_gate.js";
export { accessInterceptor, guardedListener } from "./interceptor.js";
export { gatedListener, localUsersGate } from "./local_users.js";
export { httpNeed } from "./needs.js";
export { observedRange } from "./observed_range.js";
export { remedyForIdle } from "./ranges.js";
export { AccessRules } from "./rules.js";
