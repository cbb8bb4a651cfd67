/** Tells systemd that the start has ended, so that `systemctl restart` waits for a working agent, and fails for a broken one. */
import { execFile } from "node:child_process";
import type { Readiness } from "@patina/api";
import { monotonicMs } from "@patina/system";
import type { Logger } from "@patina/telemetry";

/** A new agent may wait for peers that have not joined yet, and must not hold up the boot of its host. */
const READY_WITHIN_MS = 30_000;
const LOOK_EVERY_MS = 100;

/** The returned function stops the wait. */
export function notifySystemd(readiness: () => Readiness, log: Logger): () => void {
  const untilMs = monotonicMs() + READY_WITHIN_MS;
  const looking = setInterval(() => {
    const { ready, reasons } = readiness();
    if (!ready && monotonicMs() < untilMs) return;
    clearInterval(looking);
    if (!ready) log.warn({ reasons }, "the agent serves, but is not ready yet");
    // Node has no datagram sockets of the Unix family.
    execFile("systemd-notify", ["--ready"], (error) => {
      if (error !== null) log.error({ error: error.message }, "cannot tell systemd that the agent has started");
    });
  }, LOOK_EVERY_MS);
  return () => clearInterval(looking);
}
