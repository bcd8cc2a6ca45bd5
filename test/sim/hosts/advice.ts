/** An operator who does what the messages say, and nothing else. */
import { Ctl } from "./ctl.js";
import type { Life } from "./life.js";
import { type Box, Disk, ipOf } from "./world.js";

/** Does what the last words of a stopped host say, or else starts it. */
function revive(life: Life, box: Box): void {
  const words = box.lastError;
  const minor = /install etcd 3\.(\d)/.exec(words)?.[1];
  if (minor !== undefined) box.etcdMinor = Number(minor);
  else if (/Removed|aside|empty directory/.test(words)) {
    life.world.say(`wipes ${box.ip}, as advised`);
    box.disk = new Disk();
    const named = /start with --join (\S+)/.exec(words)?.[1];
    if (named !== undefined) box.join = [...new Set([...box.join, named])];
  }
  life.start(box);
}

/** Returns what a recovery prints at last. */
async function recover(life: Life, ctl: Ctl): Promise<string> {
  const said = await life.recover(ctl);
  const other = /run the command on (\S+)/.exec(said)?.[1];
  return other === undefined ? said : life.recover(new Ctl(life.world, "desk", [other]));
}

/** Follows `status` and the hosts' logs once. Returns the text of a recovery, if it has run one. */
export async function followAdvice(life: Life, status: string): Promise<string> {
  const { world } = life;
  const logged = world.running.filter(({ warning }) => world.time.nowMs - warning.atMs < 6000);
  const said = [status, ...logged.map(({ warning }) => warning.text)].join("\n");
  const stopped = world.boxes.filter(({ isGone, process }) => !isGone && process === undefined);
  if (/fix the network|reach each other|read its log/i.test(said) && world.cuts.size > 0) {
    life.mend();
    return "";
  }
  if (/for example with NTP/.test(said)) for (const box of world.boxes) box.clockAheadMs = 0;
  for (const { box, warning } of logged) {
    const minor = /install etcd 3\.(\d)/.exec(warning.text)?.[1];
    if (minor !== undefined) life.restart(Object.assign(box, { etcdMinor: Number(minor) }));
    if (/bootstrap one on an empty directory/.test(warning.text) && !life.hasMembers) life.replace(box);
    const named = /(\S+:2379) has a cluster; add that host to --join/.exec(warning.text)?.[1];
    if (named === undefined) continue;
    box.join = [...box.join, named.replace(/.*"/, "")];
    life.restart(box);
  }
  if (stopped.length > 0) {
    for (const box of stopped) revive(life, box);
    return "";
  }
  const gone = world.boxes.find((it) => it.isGone && said.includes(`${it.address} does not answer; start it,`));
  if (/host recover`/.test(status) && life.hasMembers) return recover(life, life.desk());
  if (gone !== undefined) life.replace(gone);
  else if (!life.hasMembers) life.startAnew();
  const retired = [...said.matchAll(/host remove ([\w.:]+)`/g)].map(([, named = ""]) => ipOf(named));
  for (const ip of new Set(retired)) world.say(`remove ${ip}: ${await life.desk().remove(ip)}`);
  if (retired.length === 0 && /Add (a host|two hosts)/.test(status)) life.add();
  return "";
}
