/** Starts the computer's own Chromium, which can reach loopback and nothing else. */
import { execFileSync } from "node:child_process";
import type { Browser } from "playwright-core";

export async function startBrowser(): Promise<Browser> {
  const { chromium } = await import("playwright-core"); // Takes a second, which other users of these helpers should not pay.
  const executablePath = execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim();
  return chromium.launch({
    executablePath,
    args: ["--disable-gpu", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.*"],
  });
}
