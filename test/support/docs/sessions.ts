/** The example's session store under the real express-session. */
import * as assert from "uvu/assert";
import { outputOf } from "./programs.js";

/** `store` is the text of the module that exports RutileStore. */
export async function assertStoresSessions(store: string): Promise<void> {
  const code = `import session from "express-session";
    import { createServer } from "node:http";
    import { open } from "rutile";
    import { RutileStore } from "./session_store.mjs";
    const db = await open(":memory:");
    const store = new RutileStore(db);
    const sessions = session({ store, secret: "s", resave: false, saveUninitialized: false,
      cookie: { maxAge: 600_000 } });
    const server = createServer((request, response) => sessions(request, response, () => {
      if (request.url === "/add") request.session.count = (request.session.count ?? 0) + 1;
      if (request.url === "/out") request.session.destroy(() => response.end("out"));
      else response.end(String(request.session.count));
    }));
    await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
    let cookie = "";
    for (const path of ["add", "add", "look", "out", "look"]) {
      const answer = await fetch("http://127.0.0.1:" + server.address().port + "/" + path, { headers: { cookie } });
      cookie ||= answer.headers.get("set-cookie").split(";")[0];
      const text = await answer.text();
      const ttls = await Promise.all((await db.scan().toArray()).map(({ key }) => db.ttl(key)));
      console.log(text, ttls.map((ttl) => ttl > 0 && ttl <= 601).join());
    }
    server.close();
    server.closeAllConnections();
    await db.close();`;
  assert.is(await outputOf(code, { "session_store.mjs": store }), "1 true\n2 true\n2 true\nout \nundefined");
}
