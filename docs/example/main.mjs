// Run with `node main.mjs`. An arrow shows what a line prints.
import { open } from "rutile";
import * as shop from "./shop.mjs";

const db = (await open(":memory:")).values;
const data = await shop.openShop(db);

// A unique index: only one of these sign-ups succeeds.
await Promise.all([shop.signUp(data, "Ada", "ada@example.com"), shop.signUp(data, "Ada", "ADA@example.com")]);
console.log(await data.users.count()); // → 1
const { id: adaId } = await data.users.index("email").get("ada@example.com");

// Pagination, with one user on each page.
await shop.signUp(data, "Ada", "lovelace@example.com");
const { cursor } = await shop.usersByName(data, "ad", undefined, 1);
const { records, previous } = await shop.usersByName(data, "ad", cursor, 1);
console.log(records[0].email); // → lovelace@example.com
console.log((await shop.usersByName(data, "ad", previous, 1)).records[0].id === adaId); // → true

// A user with both roles is listed once.
await data.users.update(adaId, (old) => ({ ...old, roles: old.roles.add("admin") }));
console.log((await shop.newestUsers(data, ["admin", "customer"])).length); // → 2

// A rate limit.
const attempts = [1, 2, 3, 4].map(() => shop.mayTryLogIn(db, "ada@example.com"));
console.log(await Promise.all(attempts)); // → [ true, true, true, false ]

// Sessions.
const token = await shop.startSession(data, adaId);
const ada = await shop.userOf(data, token);
console.log(ada.name, ada.joined instanceof Date, ada.roles.has("customer")); // → Ada true true
await shop.logOutEverywhere(data, adaId);
console.log(await shop.userOf(data, token)); // → undefined

// A cart.
await shop.addToCart(db, adaId, [
  { name: "tea", cents: 450n },
  { name: "cup", cents: 1200n },
]);

// A double click orders once.
await Promise.all([shop.checkOut(db, adaId), shop.checkOut(db, adaId)]);
console.log((await shop.bookings(db).counts()).waiting); // → 1

// A worker books the order, and a watch sees the result.
const worker = shop.bookings(db).work((job) => shop.book(db, job));
for await (const change of db.watch(["revenue"], { initial: true })) {
  console.log(change.value); // → 1650n
  break;
}

// A report under a lock.
await Promise.all([shop.writeReport(data), shop.writeReport(data)]);
const { users, cents } = await db.get(["report"]);
console.log(users, cents); // → 2 1650n

// Graceful shutdown.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => shop.shutDown(db, worker));
await shop.shutDown(db, worker); // a real shop serves requests here
