/** How the ports of a process share its connections. */
import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { fileShares } from "../../../../src/node/process/open_files.js";
import { ConnectionBudget, connectionName, type PortConnections } from "../../../../src/rpc/net/connection_budget.js";

const test = suite("connection budget");

/** Adds connections for as long as the port has room, and returns them. */
function fill(port: PortConnections, localPort: number): Socket[] {
  const sockets: Socket[] = [];
  while (port.hasRoom) {
    const ends = { localPort, remoteAddress: "10.0.0.1", remotePort: sockets.length };
    const socket = Object.assign(new EventEmitter(), ends) as unknown as Socket;
    port.add(socket);
    sockets.push(socket);
  }
  return sockets;
}

function budgetOf(max: number): ConnectionBudget {
  return Object.assign(new ConnectionBudget(), { max });
}

test("a full port leaves room for the others, and closed connections give it back", () => {
  const budget = budgetOf(100);
  const ports = [1, 2, 3, 4].map(() => budget.openPort());
  const held = ports.map(fill);
  assert.equal(
    held.map(({ length }) => length),
    [80, 16, 4, 4],
  );
  for (const socket of held.flat()) socket.emit("close");
  assert.is(budget.free, 100);
  assert.is(ports[0]?.takeUnused(), undefined);
});

test("only connections that never sent a request make room, the oldest first", () => {
  const budget = budgetOf(5);
  const port = budget.openPort();
  const [first, second, third, fourth] = fill(port, 1) as [Socket, Socket, Socket, Socket];
  for (const used of [first, third]) budget.markUsed(connectionName(used));
  assert.is(port.takeUnused(), second);
  assert.ok(port.hasRoom);
  assert.is(port.takeUnused(), fourth);
  assert.is(port.takeUnused(), undefined);
});

test("connections never get the files of the engines", () => {
  assert.equal(fileShares(1024), { storeTables: 256, pdTables: 64, connections: 576 });
  assert.equal(fileShares(65_536), { storeTables: 512, pdTables: 64, connections: 63_936 });
  assert.is(fileShares(Infinity).connections, Infinity);
});

test.run();
