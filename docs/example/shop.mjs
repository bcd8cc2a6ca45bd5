// The storage layer of a small shop; docs/guide/example.md explains it.
// `db` is the view `values` of a client.
import { randomUUID } from "node:crypto";
import { UniqueIndexError } from "rutile";

export const bookings = (db) => db.queue(["bookings"]);

/** Opens the collections, and builds the indexes that are new. Call it once, when the program starts. */
export async function openShop(db) {
  const users = await db.collection("user", {
    key: "id",
    indexes: {
      email: { on: { field: "email", fold: true }, unique: true },
      name: { on: { field: "name", fold: true }, covering: true },
      role: {
        on: [
          { field: "roles", each: true },
          { field: "joined", desc: true },
        ],
      },
    },
  });
  const sessions = await db.collection("session", { key: "token", indexes: { user: { on: "userId" } } });
  return { db, users, sessions };
}

/** Returns the new user's id, or undefined if the address is taken. */
export async function signUp({ db, users }, name, email) {
  const id = await db.increment(["last-user-id"]);
  try {
    await users.insert({ id, name, email, joined: new Date(), roles: new Set(["customer"]) });
    return id;
  } catch (error) {
    if (error instanceof UniqueIndexError) return undefined; // the address is taken
    throw error;
  }
}

/** Returns one page of the users whose names begin with a text, and the cursors for the next and the previous page. */
export function usersByName({ users }, startsWith, cursor, limit = 20) {
  return users.index("name").page({ startsWith, cursor, limit });
}

/** Returns the users who have joined last, among those with any of these roles. */
export function newestUsers({ users }, roles, limit = 20) {
  return users
    .index("role")
    .scan({ equal: [{ anyOf: roles }], limit })
    .toArray();
}

/** Allows three attempts a minute for each address. */
export async function mayTryLogIn(db, email) {
  return (await db.increment(["log-ins", email.toLowerCase()], 1, { initialTtlSeconds: 60 })) <= 3;
}

/** Returns the token of a session that expires after a day. */
export async function startSession({ sessions }, userId) {
  const { token } = await sessions.insert({ token: randomUUID(), userId }, { ttlSeconds: 24 * 3600 });
  return token;
}

/** Returns the user of a session, or undefined if the session has ended. */
export async function userOf({ sessions, users }, token) {
  const session = await sessions.get(token);
  return session && users.get(session.userId);
}

/** Ends all sessions of a user. */
export function logOutEverywhere({ sessions }, userId) {
  return sessions.index("user").deleteRange({ equal: [userId] });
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
export async function writeReport({ db, users }) {
  const lock = await db.lock(["reporter"]);
  try {
    const report = {
      at: new Date(),
      users: await users.count(),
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
