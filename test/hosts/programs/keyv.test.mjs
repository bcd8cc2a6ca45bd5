import suite, { keyvIteratorTests } from "@keyv/test-suite";
import Keyv from "keyv";
import { open } from "rutile";
import { KeyvRutile } from "rutile/keyv";
import * as vitest from "vitest";

const db = await open(":memory:");
vitest.afterAll(() => db.close());
for (const add of [suite, keyvIteratorTests]) add(vitest, Keyv, () => new KeyvRutile(db));
