import { AsyncLocalStorage } from "node:async_hooks";

/** Makes a call as another request of the program would, even from within a transaction's function. */
export const elsewhere = AsyncLocalStorage.snapshot();
