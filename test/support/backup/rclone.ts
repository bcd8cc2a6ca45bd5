/** `rclone serve s3` on loopback, over a temporary folder with one bucket. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { hasProgram, requires } from "../requires.js";
import { tmpDir } from "../tmp.js";
import "./s3_environment.js";
import { Subprocess } from "../process/subprocess.js";

export function rclonePresent(): boolean {
  return requires("rclone", () => hasProgram("rclone"));
}

/** Runs `work` with the URL of a prefix. */
export async function withRclone(work: (url: string) => Promise<void>): Promise<void> {
  const dir = tmpDir("rclone");
  mkdirSync(join(dir, "served/bucket"), { recursive: true });
  const args = [
    ...["serve", "s3", join(dir, "served"), "--addr=127.0.0.1:0", "--auth-key=ACCESS,SECRET"],
    ...[`--config=${join(dir, "none.conf")}`, `--cache-dir=${join(dir, "cache")}`],
  ];
  const rclone = new Subprocess(["rclone", ...args]);
  try {
    const endpoint = await rclone.until(
      "rclone listens",
      () => /http:\/\/127\.0\.0\.1:\d+(?=\/)/.exec(rclone.stderr)?.[0],
    );
    await work(`s3://bucket/shop?endpoint=${endpoint}&access-key=ACCESS&secret-access-key=SECRET`);
  } finally {
    await rclone.kill();
  }
}
