/**
 * An agent runs long jobs, such as a full backup, in a child process, and must notice if that process freezes. The
 * child prints a dot twice a second as a heartbeat, and finally sends one reply over the IPC channel. The parent kills
 * the child once it has replied, or if the heartbeats stop.
 */
import type { ChildProcess } from "node:child_process";
import { Worker } from "node:worker_threads";
import { everySeconds } from "../repeat.ts";
import type { ThreadReply } from "./reply.ts";

type ChildOutcome =
  | { readonly kind: "replied"; readonly reply: ThreadReply }
  | { readonly kind: "died"; readonly reason: string };

/** Called in the parent. Resolves when the child has exited. */
export async function superviseChild(child: ChildProcess, silentSecondsMax: number): Promise<ChildOutcome> {
  let reply: ThreadReply | undefined;
  let killReason: string | undefined;
  let silentSeconds = 0;
  // Any output counts as a heartbeat.
  child.stdout?.on("data", () => (silentSeconds = 0));
  const stopWatching = everySeconds(1, () => {
    silentSeconds++;
    if (silentSeconds <= silentSecondsMax) return;
    killReason = `its process gave no sign of life for ${silentSecondsMax} s, and was killed`;
    child.kill("SIGKILL");
  });
  // Copy stderr instead of sharing it, because a child that inherits a pipe makes it blocking for the agent too.
  child.stderr?.on("data", (text: Buffer) => process.stderr.write(text));
  child.once("message", (message) => {
    reply = message as ThreadReply;
    // The job is done, and the child does not exit by itself.
    child.kill("SIGKILL");
  });
  return new Promise<ChildOutcome>((resolve) => {
    child.on("exit", (status, signal) => {
      if (reply !== undefined) return resolve({ kind: "replied", reply });
      const exitCause = signal ?? `status ${status}`;
      resolve({ kind: "died", reason: killReason ?? `its process exited with ${exitCause}` });
    });
    // The process never started, so no `exit` event follows.
    child.on("error", (thrown) => resolve({ kind: "died", reason: thrown.message }));
  }).finally(stopWatching);
}

/** The child runs this script in its own thread, because its main thread may be busy in SQLite for minutes. */
const HEARTBEAT_SCRIPT = `setInterval(() => require("node:fs").writeSync(1, "."), 500)`;

/** Called in the child. */
export function startHeartbeats(): void {
  new Worker(HEARTBEAT_SCRIPT, { eval: true }).unref();
}
