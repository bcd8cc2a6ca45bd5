/**
 * Three plain hosts of the last release are upgraded under load, and then move to a secret.
 * @full
 * @timeout 900
 * @cluster
 */
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { Application } from "../../support/hosts/application.js";
import { etcdPresent, sameLine } from "../../support/hosts/machines.js";
import { Story } from "../../support/hosts/story.js";
import { PATIENCE } from "../../support/procedures/load.js";
import { LAST_RELEASE, programOf } from "../../support/procedures/old_builds.js";

const NUMBERS = [1, 2, 3];
const old = etcdPresent() ? await programOf(LAST_RELEASE) : undefined;
const story = new Story("secret", old !== undefined);
const { machines } = story;
const HOSTS = machines.local("10.0.0.1,10.0.0.2,10.0.0.3");
let application: Application | undefined;

story.atEnd(async () => application?.close());

/** As in the other files of this folder: `names` are the headings that the steps carry out. */
function procedure(names: readonly string[], steps: () => Promise<void>): void {
  story.step(names.join("; "), steps);
}

procedure(["Upgrade"], async () => {
  for (const number of NUMBERS) machines.at(number).program = old;
  await Promise.all(NUMBERS.map((number) => machines.at(number).start(`${sameLine(number)} --insecure`)));
  await machines.tolerant();
  application = await Application.start(`rutile://${HOSTS}`);
  await application.db.put("old", "kept");
  for (const host of NUMBERS.map((number) => machines.at(number))) {
    assert.is((await host.process.stop()).code, 0);
    host.program = undefined;
    await host.start(host.line);
    await machines.tolerant();
    await application.goesOn();
  }
  await application.finish();
});

procedure(["Move to a secret"], async () => {
  for (const number of NUMBERS) machines.at(number).env = { RUTILE_INSECURE: "0" };
  const hosts = NUMBERS.map((number) => machines.at(number));
  const secret = await machines.shareSecret(...NUMBERS);
  await Promise.all(hosts.map(({ process }) => process.stop()));
  await Promise.all(hosts.map((host) => host.start(host.line.replace("--insecure", "--secret-file secret"))));
  await machines.tolerant("rutile ctl --pd 10.0.0.1 --secret-file secret status");
  assert.match((await machines.run("rutile ctl --pd 10.0.0.1 --timeout 1 stores")).out, /secret/);

  await machines.at(1).process.stop();
  await using db = await open(`rutile://${secret}@${HOSTS}`, PATIENCE);
  assert.is(await db.text.get("old"), "kept");
  const { code, out } = await machines.at(1).launch(sameLine(1)).ended();
  assert.equal([code, /was served with a secret/.test(out)], [1, true], out);
});

story.run();
