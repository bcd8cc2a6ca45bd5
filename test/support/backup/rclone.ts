/** `rclone serve s3` on loopback, over a temporary folder with one bucket. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../eventually.js";
import { hasProgram, requires } from "../requires.js";
import { tmpDir } from "../tmp.js";
import "./s3_environment.js";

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
  const child = spawn("rclone", args, { stdio: ["ignore", "ignore", "pipe"] });
  let log = "";
  child.stderr.on("data", (chunk) => {
    log = (log + chunk).slice(-3000);
  });
  const ended = once(child, "close");
  const end = (): void => void child.kill("SIGKILL");
  process.once("exit", end);
  try {
    const endpoint = await eventually("rclone listens", () => {
      if (child.exitCode !== null) throw new Error(`rclone has ended: ${log}`);
      return /http:\/\/127\.0\.0\.1:\d+(?=\/)/.exec(log)?.[0];
    });
    await work(`s3://bucket/shop?endpoint=${endpoint}&access-key=ACCESS&secret-access-key=SECRET`);
  } finally {
    end();
    await ended;
    process.off("exit", end);
  }
}
