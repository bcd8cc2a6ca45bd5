/** The tables of TPC-H, filled with a few thousand random rows. */
import { Prng } from "../../../src/base/index.js";

const SUPPLIERS = 20;
const PARTS = 100;
const CUSTOMERS = 90;
const ORDERS = 700;
const LINES_MAX = 7;
const FIRST_DAY = Date.UTC(1992, 0, 1);
const DAYS = 2400;
const DAY_MS = 86_400_000;
/** What shipped before this day has been received. */
const TODAY = 1250;
const REGIONS = ["AFRICA", "AMERICA", "ASIA", "EUROPE"];
const NATIONS: readonly (readonly [name: string, region: number])[] = [
  ["EGYPT", 0],
  ["KENYA", 0],
  ["CANADA", 1],
  ["CHINA", 2],
  ["INDIA", 2],
  ["FRANCE", 3],
  ["GERMANY", 3],
];
const TYPES = ["ECONOMY BRASS", "PROMO STEEL", "MEDIUM BRASS", "SMALL TIN"];
const CONTAINERS = ["SM CASE", "SM BOX", "MED BAG", "MED BOX", "LG CASE", "LG BOX"];
const BRANDS = ["Brand#12", "Brand#23", "Brand#45"];
const PRIORITIES = ["1-URGENT", "2-HIGH", "3-MEDIUM", "4-NOT SPECIFIED", "5-LOW"];
const INSTRUCTIONS = ["DELIVER IN PERSON", "NONE"];
const MODES = ["AIR", "MAIL", "SHIP", "RAIL"];
const SEGMENTS = ["BUILDING", "MACHINERY"];
const FLAGS = ["R", "A"];
const COLORS = ["forest", "green", "red", "blue", "white"];
const REMARKS = ["special packed requests", "Customer Complaints", "carefully", "final deposits"];

const SCHEMA = [
  "region (r_regionkey int primary key, r_name char(25), r_comment varchar(152))",
  "nation (n_nationkey int primary key, n_name char(25), n_regionkey int, n_comment varchar(152))",
  `supplier (s_suppkey int primary key, s_name char(25), s_address varchar(40), s_nationkey
    int, s_phone char(15), s_acctbal decimal(15, 2), s_comment varchar(101))`,
  `part (p_partkey int primary key, p_name varchar(55), p_mfgr char(25), p_brand char(10),
    p_type varchar(25), p_size int, p_container char(10), p_retailprice decimal(15, 2),
    p_comment varchar(23))`,
  `partsupp (ps_partkey int, ps_suppkey int, ps_availqty int, ps_supplycost decimal(15, 2),
    ps_comment varchar(199), primary key (ps_partkey, ps_suppkey))`,
  `customer (c_custkey int primary key, c_name varchar(25), c_address varchar(40), c_nationkey
    int, c_phone char(15), c_acctbal decimal(15, 2), c_mktsegment char(10), c_comment
    varchar(117))`,
  `orders (o_orderkey int primary key, o_custkey int, o_orderstatus char(1), o_totalprice
    decimal(15, 2), o_orderdate date, o_orderpriority char(15), o_clerk char(15), o_shippriority
    int, o_comment varchar(79), key (o_orderdate))`,
  `lineitem (l_orderkey int, l_partkey int, l_suppkey int, l_linenumber int, l_quantity
    decimal(15, 2), l_extendedprice decimal(15, 2), l_discount decimal(15, 2), l_tax decimal(15,
    2), l_returnflag char(1), l_linestatus char(1), l_shipdate date, l_commitdate date,
    l_receiptdate date, l_shipinstruct char(25), l_shipmode char(10), l_comment varchar(44),
    primary key (l_orderkey, l_linenumber), key (l_shipdate), key (l_partkey, l_suppkey))`,
] as const;

type Cell = string | number;

function insert(table: string, rows: readonly (readonly Cell[])[]): string {
  const literal = (cell: Cell): string => (typeof cell === "number" ? `${cell}` : `'${cell}'`);
  return `insert into ${table} values ${rows.map((row) => `(${row.map(literal)})`)}`;
}

function dateOf(day: number): string {
  return new Date(FIRST_DAY + day * DAY_MS).toISOString().slice(0, 10);
}

function numbered<T>(count: number, make: (key: number) => T): T[] {
  return Array.from({ length: count }, (_, i) => make(i + 1));
}

/** Returns the statements that make and fill the tables. */
export function tpchStatements(seed: number): string[] {
  const prng = new Prng(BigInt(seed));
  const money = (most: number): number => prng.below(most * 100) / 100;
  const phone = (nation: number): string => `${10 + nation}-${prng.range(100, 999)}`;
  const remark = (): string => prng.pick(REMARKS);
  const nation = (): number => prng.below(NATIONS.length);
  const suppliers = numbered(SUPPLIERS, (key) => {
    const home = (key - 1) % NATIONS.length;
    return [key, `Supplier#${key}`, `road ${key}`, home, phone(home), money(9000), remark()];
  });
  const parts = numbered(PARTS, (key) => {
    const name = `${prng.pick(COLORS)} ${prng.pick(COLORS)}`;
    const [type, size, box] = [prng.pick(TYPES), prng.range(1, 51), prng.pick(CONTAINERS)];
    return [key, name, "Factory", prng.pick(BRANDS), type, size, box, money(2000), remark()];
  });
  const supplierOf = (part: number, i: number): number => ((part + i * 5) % SUPPLIERS) + 1;
  const offers = numbered(PARTS * 4, (n) => {
    const part = Math.ceil(n / 4);
    return [part, supplierOf(part, n % 4), prng.range(1, 9999), money(1000), remark()];
  });
  const customers = numbered(CUSTOMERS, (key) => {
    const home = nation();
    const segment = prng.pick(SEGMENTS);
    return [key, `Customer#${key}`, `lane ${key}`, home, phone(home), money(9000), segment, remark()];
  });
  const lines: Cell[][] = [];
  const orders = numbered(ORDERS, (key) => {
    const day = prng.below(DAYS);
    for (let line = 1; line <= prng.range(1, LINES_MAX + 1); line++) {
      const part = prng.range(1, PARTS + 1);
      const ship = day + prng.range(1, 121);
      const receipt = ship + prng.range(1, 30);
      const [amount, flag] = [prng.range(1, 51), receipt > TODAY ? "N" : prng.pick(FLAGS)];
      lines.push([
        ...[key, part, supplierOf(part, prng.below(4)), line, amount, money(2000), money(0.11)],
        ...[money(0.09), flag, ship > TODAY ? "O" : "F", dateOf(ship)],
        ...[dateOf(day + prng.range(30, 91)), dateOf(receipt), prng.pick(INSTRUCTIONS)],
        ...[prng.pick(MODES), remark()],
      ]);
    }
    const [status, priority] = [day < TODAY ? "F" : "O", prng.pick(PRIORITIES)];
    // A third of the customers never order.
    const customer = prng.below(CUSTOMERS / 3) * 3 + prng.range(1, 3);
    return [key, customer, status, money(90000), dateOf(day), priority, "Clerk", 0, remark()];
  });
  return [
    ...SCHEMA.map((table) => `create table ${table}`),
    insert(
      "region",
      REGIONS.map((name, i) => [i, name, ""]),
    ),
    insert(
      "nation",
      NATIONS.map(([name, region], i) => [i, name, region, ""]),
    ),
    insert("supplier", suppliers),
    insert("part", parts),
    insert("partsupp", offers),
    insert("customer", customers),
    insert("orders", orders),
    insert("lineitem", lines),
  ];
}
