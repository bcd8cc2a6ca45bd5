// app.mjs TARGET [CONFIG]: writes and reads a pair, or prints why it cannot. It can be bundled as CommonJS.
import { open } from "rutile";

open(process.argv[2], { config: JSON.parse(process.argv[3] ?? "{}") }).then(
  async (db) => {
    await db.text.put("k", "value");
    console.log(await db.text.get("k"));
    await db.close();
  },
  ({ code, message }) => console.log(code, message),
);
