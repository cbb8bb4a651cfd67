/**
 * Runs a Node program with a temporary directory of its own, and leaves neither processes nor files behind. It ends the
 * program when its standard input closes, which also happens if the runner is killed.
 */
import { spawn } from "node:child_process";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { killDescendants, killHeirsOf } from "./descendants.ts";

/** Killed programs may still be closing their files. */
const REMOVE_RETRIES_MAX = 5;

// The name is short because the paths of sockets are limited, and some tests write there as other users.
const dir = mkdtempSync(join(tmpdir(), "p"));
chmodSync(dir, 0o1777);
const env = { ...process.env, TMPDIR: dir };
const child = spawn(process.execPath, process.argv.slice(2), { env, stdio: ["ignore", "inherit", "inherit"] });
process.stdin.once("close", () => killDescendants()).resume();
child.once("exit", (status) => {
  killHeirsOf(`TMPDIR=${dir}`);
  try {
    if (process.env["PATINA_KEEP"] !== "1") rmSync(dir, { recursive: true, maxRetries: REMOVE_RETRIES_MAX });
  } catch (thrown) {
    process.stderr.write(`cannot remove ${dir}: ${messageOf(thrown)}\n`);
  }
  process.exit(status ?? 1);
});
