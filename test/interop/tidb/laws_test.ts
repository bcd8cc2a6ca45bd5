/**
 * The laws of the relay can fail: a sound store keeps them, and each fault planted in its answers breaks
 * the law that is meant for it. No TiDB runs here.
 */
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { nextKey } from "../../../src/base/index.js";
import { coprocessor } from "../../../src/format/pb/index.js";
import { tipb } from "../../../src/format/pb/tipb/index.js";
import { handleOf } from "../../../src/store/copr/datum/table_key.js";
import { REQUEST } from "../../../src/store/storage/index.js";
import { encodeI64 } from "../../support/copr/i64.js";
import { INT, rowKey, tableOf, tableScan } from "../../support/copr/plans.js";
import { setUp } from "../../support/set_up.js";
import { type Served, startServed } from "../../support/store/tikv_server.js";
import { Laws } from "../../support/tidb/relay/laws.js";
import { StoreLink } from "../../support/tidb/relay/link.js";
import { READ_TS, writeCommitted } from "../../support/tidb/relay/mirror.js";
import { Interrupted } from "../../support/tidb/relay/question.js";

const { EncodeType, ExecType, ExprType } = tipb;
/** An aggregation ends a page only after a whole batch of rows. Other plans read the first rows only. */
const ROWS = 1100;
const FIRST_ROWS = 100;
/** Each request has other pages and cuts, and not all of them meet a fault. */
const REQUESTS = 4;

const column = (offset: bigint): tipb.IExpr => {
  return { tp: ExprType.ColumnRef, val: encodeI64(offset), fieldType: INT };
};
const count = { tp: ExprType.Count, children: [column(1n)], fieldType: INT };
const PLANS = {
  scan: [],
  groups: [{ tp: ExecType.TypeAggregation, aggregation: { aggFunc: [count], groupBy: [column(0n)] } }],
  top: [{ tp: ExecType.TypeTopN, topN: { limit: 80, orderBy: [{ expr: column(0n) }] } }],
  limit: [{ tp: ExecType.TypeLimit, limit: { limit: 80 } }],
} satisfies Record<string, tipb.IExecutor[]>;

/** Changes the response to a request. */
type Fault = (response: coprocessor.Response, request: coprocessor.IRequest) => void;

const test = suite<{ served: Served; link: StoreLink; laws: Laws }>("laws");

setUp(test, async (context) => {
  context.served = await startServed();
  context.link = new StoreLink(context.served.server.address);
  context.laws = await Laws.start();
  const rows = Array.from({ length: ROWS }, (_, i) => [(i * 7) % 71]);
  await writeCommitted(context.served.fixture.engine, tableOf(rows));
});

test.after(async ({ laws, link, served }) => {
  link.close();
  await laws.close();
  await served.stop();
});

/** Returns what the laws say about some requests for a plan. */
async function violationsOf(
  { laws, link, served }: { served: Served; link: StoreLink; laws: Laws },
  executors: readonly tipb.IExecutor[],
  fault: Fault,
  rows = FIRST_ROWS,
): Promise<string> {
  const store = {
    coprocess: async (request: coprocessor.IRequest) => {
      const response = await link.coprocess(request);
      fault(response, request);
      return response;
    },
    scan: link.scan.bind(link),
    split: () => Promise.reject(new Interrupted()),
  };
  const plan = { executors: [tableScan(1), ...executors], outputOffsets: [0, 1] };
  for (let i = 0; i < REQUESTS; i++) {
    const sent = coprocessor.Request.encode({
      ...{ context: served.context, tp: REQUEST.dag, startTs: Number(READ_TS) },
      data: tipb.DAGRequest.encode(plan).finish(),
      ranges: [{ start: rowKey(i), end: rowKey(rows + 1) }],
    });
    const request = coprocessor.Request.decode(sent.finish());
    await laws.check(store, request, await store.coprocess(request));
  }
  return laws.violations
    .splice(0)
    .map(({ text }) => text)
    .join("\n");
}

/** Returns a fault that changes the first value of the responses in one encoding. */
function wrongValueIn(encodeType: number): Fault {
  return (response) => {
    const answer = tipb.SelectResponse.decode(response.data);
    const bytes = answer.chunks[0]?.rowsData;
    // The lowest byte of the first integer lies at 8 in both encodings.
    if (answer.encodeType === encodeType && bytes !== undefined) bytes[8] = 100;
  };
}

const FAULTS: readonly (readonly [what: string, fault: Fault, found: RegExp])[] = [
  [
    "a page that covers a row which it does not hold",
    ({ range }) => {
      if (range != null) range.end = nextKey(rowKey(Number(handleOf(range.end)) + 1));
    },
    /^in pages /m,
  ],
  [
    "a batched task that gets the rows of another",
    ({ batchResponses, data }) => {
      for (const each of batchResponses) each.data = data;
    },
    /^as batched tasks /m,
  ],
  [
    "a batched task without an answer",
    ({ batchResponses }) => batchResponses.pop(),
    /^as batched tasks .* has 0 answers/m,
  ],
  ["a wrong value in chunks", wrongValueIn(EncodeType.TypeChunk), /^in pages /m],
  ["a wrong value that the mirrors do not have", wrongValueIn(EncodeType.TypeDefault), /^without kernels /m],
];

for (const [name, executors] of Object.entries(PLANS)) {
  test(`${name}: a sound store keeps the laws`, async (context) => {
    context.laws.tally.take();
    assert.is(await violationsOf(context, executors, () => {}), "");
    assert.is(context.laws.tally.of("asked in pages"), REQUESTS);
  });

  for (const [what, fault, found] of FAULTS) {
    // A top n ends no page before its last row.
    const isOfPages = what.startsWith("a page");
    if (name === "top" && isOfPages) continue;
    const rows = name === "groups" && isOfPages ? ROWS : FIRST_ROWS;
    test(`${name}: ${what} is found`, async (context) => {
      assert.match(await violationsOf(context, executors, fault, rows), found);
    });
  }
}

test.run();
