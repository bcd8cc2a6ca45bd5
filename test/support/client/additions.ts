/** The argument of the increments below the public client. */
import { BYTES } from "../../../src/client/coding.js";
import { toAddition } from "../../../src/client/pairs/arguments.js";

export const plus = (by: number, options = {}) => toAddition(by, options, BYTES);
