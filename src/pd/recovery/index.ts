export { idsFor, NO_ORDERS, type Orders, ordersOf } from "./orders.js";
export { nextStep, type Rescue, rescuesOf, type Step } from "./plan.js";
export { type Survey, Surveyor } from "./survey.js";
