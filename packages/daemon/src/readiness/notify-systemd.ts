/**
 * Tells systemd that the agent has finished starting. `systemctl restart` therefore waits up to 30 seconds for the
 * agent to become ready, and fails if the agent cannot start.
 */
import { execFile } from "node:child_process";
import type { Readiness } from "@patina/api";
import { monotonicMs } from "@patina/system";
import type { Logger } from "@patina/telemetry";

/**
 * After this time, systemd is notified even if the agent is not ready. A new agent may be waiting for peers that have
 * not joined yet, and must not hold up the boot of its host.
 */
const READY_WITHIN_MS = 30_000;
const POLL_EVERY_MS = 100;

/** Notifies systemd as soon as the agent is ready, or at the time limit. The returned function cancels the wait. */
export function notifySystemd(readiness: () => Readiness, log: Logger): () => void {
  const untilMs = monotonicMs() + READY_WITHIN_MS;
  const polling = setInterval(() => {
    const { ready, reasons } = readiness();
    if (!ready && monotonicMs() < untilMs) return;
    clearInterval(polling);
    if (!ready) log.warn({ reasons }, "the agent is serving requests, but is not ready yet");
    // An external program sends the notification, because Node does not support Unix datagram sockets.
    execFile("systemd-notify", ["--ready"], (error) => {
      if (error !== null) log.error({ error: error.message }, "cannot tell systemd that the agent has started");
    });
  }, POLL_EVERY_MS);
  return () => clearInterval(polling);
}
