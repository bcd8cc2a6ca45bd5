/** The ports of a host on a real machine. */
import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { fallbackTo } from "../../base/index.js";
import { sleep } from "../../base/timers/index.js";
import { type ClientTls, connects } from "../../rpc/tls/index.js";
import { writeClusterNote } from "../index.js";
import { readDatabase, readMembers } from "./etcd/database.js";
import { EtcdLauncher } from "./etcd/launcher.js";
import { databaseIn, hasMemberData, OWN_PREFIX } from "./etcd/member.js";
import { askPeer } from "./etcd/peer.js";
import { readConflict, readHostFile, writeConflict, writeHostFile } from "./host_file.js";
import { Meetings } from "./meetings.js";
import type { HostDeps, HostDisk, HostNetwork, HostPorts, HostSettings, PdFronts } from "./ports.js";

function diskOf(dir: string): HostDisk {
  const folderOf = (epoch: number): string => join(dir, `etcd-${epoch}`);
  return {
    folderOf,
    readFile: () => readHostFile(dir),
    writeFile: (file) => writeHostFile(dir, file),
    readConflict: () => readConflict(dir),
    writeConflict: (text) => writeConflict(dir, text),
    noteCluster: (id) => writeClusterNote(dir, { clusterId: BigInt(id), prefix: OWN_PREFIX }),
    hasMember: (epoch) => hasMemberData(folderOf(epoch)),
    wipeMember: (epoch) => rmSync(folderOf(epoch), { recursive: true, force: true }),
    readMembers: (epoch) => readMembers(databaseIn(folderOf(epoch))),
    readCopy: (epoch) => readDatabase(databaseIn(folderOf(epoch))),
  };
}

function networkOf(tls: ClientTls | undefined): HostNetwork {
  const meetings = new Meetings(tls);
  return {
    meet: (...call) => meetings.meet(...call),
    keepOnly: (addresses) => meetings.keepOnly(addresses),
    close: () => meetings.close(),
    reaches: (role, address, timeoutMs) =>
      (role === "store"
        ? connects(address, timeoutMs)
        : askPeer(address, tls, timeoutMs).then((answer) => answer !== undefined)
      ).catch(fallbackTo(false)),
  };
}

export function systemPorts(settings: HostSettings, fronts: PdFronts, deps: HostDeps): HostPorts {
  const disk = diskOf(settings.dir);
  return {
    ...{ fronts, disk, sleep },
    etcd: new EtcdLauncher(settings, disk, deps),
    network: networkOf(settings.tls?.client),
    newId: () => randomBytes(8).toString("hex"),
  };
}
