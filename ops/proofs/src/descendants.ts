/** The test kit gives each program a session of its own, so a signal to a process group would leave them running. */
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";

/** Kills every process below this one. */
export function killDescendants(parent = process.pid): void {
  for (const pid of childrenOf(parent)) {
    try {
      process.kill(pid, "SIGSTOP"); // It would restart the children that are killed next.
      killDescendants(pid);
      process.kill(pid, "SIGKILL");
    } catch (thrown) {
      const hasExited = ["ESRCH", "ENOENT"].includes((thrown as NodeJS.ErrnoException).code ?? "");
      if (!hasExited) throw thrown;
    }
  }
}

function childrenOf(pid: number): number[] {
  const threads = `/proc/${pid}/task`;
  const lists = existsSync(`${threads}/${pid}/children`)
    ? readdirSync(threads).map((thread) => readFileSync(`${threads}/${thread}/children`, "utf8"))
    : [spawnSync("pgrep", ["-P", String(pid)], { encoding: "utf8" }).stdout];
  return (lists.join(" ").match(/\d+/g) ?? []).map(Number);
}
