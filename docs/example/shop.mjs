// The storage layer of a small shop; docs/guide/example.md explains it.
// `db` is the view `values` of a client.
import { randomUUID } from "node:crypto";
import { KeyExistsError } from "rutile";

export const emailKey = (email) => ["user-by-email", email.toLowerCase()];
export const bookings = (db) => db.queue(["bookings"]);

/** Returns the new user's id, or undefined if the address is taken. */
export async function signUp(db, name, email) {
  const id = await db.increment(["last-user-id"]);
  try {
    return await db.transaction(async (txn) => {
      await txn.insert(emailKey(email), id);
      await txn.put(["user", id], {
        name,
        email,
        joined: new Date(),
        roles: new Set(["customer"]),
      });
      await txn.put(["user-by-name", name, id], true);
      return id;
    });
  } catch (error) {
    if (error instanceof KeyExistsError) return undefined; // the address is taken
    throw error;
  }
}

/** Returns one page of users, and the cursor to pass as `after` for the next. */
export async function usersByName(db, after, limit = 20) {
  const entries = await db.scan({ prefix: ["user-by-name"], after, limit, keyOnly: true }).toArray();
  const users = await db.batchGet(entries.map(({ key }) => ["user", key[2]]));
  return { users, next: entries.length === limit ? entries.at(-1).key : undefined };
}

/** Allows three attempts a minute for each address. */
export async function mayTryLogIn(db, email) {
  return (await db.increment(["log-ins", email.toLowerCase()], 1, { initialTtlSeconds: 60 })) <= 3;
}

/** Returns the token of a session that expires after a day. */
export async function startSession(db, userId) {
  const token = randomUUID();
  await db
    .batch({ ttlSeconds: 24 * 3600 })
    .put(["session", token], userId)
    .put(["session-by-user", userId, token], true)
    .write();
  return token;
}

/** Returns the user of a session, or undefined if the session has ended. */
export async function userOf(db, token) {
  const userId = await db.get(["session", token]);
  return userId === undefined ? undefined : db.get(["user", userId]);
}

/** Ends all sessions of a user. */
export function logOutEverywhere(db, userId) {
  return db.transaction(async (txn) => {
    const sessions = await txn.scan({ prefix: ["session-by-user", userId] }).toArray();
    await txn.batchDelete(sessions.flatMap(({ key }) => [key, ["session", key[2]]]));
  });
}

/** Serializable, so that concurrent requests cannot exceed the limit together. */
export function addToCart(db, userId, products) {
  return db.transaction(async (txn) => {
    await txn.batchPut(products.map(({ name, cents }) => ({ key: ["cart", userId, name], value: cents })));
    if ((await txn.count({ prefix: ["cart", userId] })) > 100) throw new Error("the cart is full"); // rolls back
  });
}

/** Stores the order, empties the cart and adds a job, atomically. */
export function checkOut(db, userId) {
  return db.transaction(async (txn) => {
    const cart = { prefix: ["cart", userId] };
    const lines = await txn.scan(cart).toArray();
    if (lines.length === 0) return;
    const orderKey = ["order", userId, randomUUID()];
    await txn.put(orderKey, { prices: new Map(lines.map(({ key, value }) => [key[2], value])) });
    await txn.deleteRange(cart);
    await bookings(db).add({ orderKey }, { txn });
  });
}

/** Adds an order to the revenue exactly once, even if its job runs again. */
export function book(db, job) {
  return db.transaction(
    async (txn) => {
      const { prices } = await txn.get(job.value.orderKey);
      let cents = (await txn.getForUpdate(["revenue"])) ?? 0n;
      for (const price of prices.values()) cents += price;
      await txn.put(["revenue"], cents);
      await job.finish(txn);
    },
    { pessimistic: true },
  );
}

/** Runs in one process at a time, and commits only while it holds the lock. */
export async function writeReport(db) {
  const lock = await db.lock(["reporter"]);
  try {
    const report = {
      at: new Date(),
      users: await db.count({ prefix: ["user"] }),
      cents: await db.get(["revenue"]),
    };
    await db.transaction((txn) => txn.put(["report"], report), { lock });
  } finally {
    await lock.release();
  }
}

/** Stops gracefully: finishes the running jobs and releases the locks. */
export async function shutDown(db, worker) {
  await worker.close(); // waits for the jobs that are running
  await db.close();
}
