/** How an error names a key. It cuts a long one; the error's field `key` has all of it. */
export { quoteKey as keyText } from "../codec/index.js";
