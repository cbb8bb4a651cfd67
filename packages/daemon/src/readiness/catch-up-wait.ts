/** Makes the queries of every listener wait while a starting agent is fetching the changes that it has missed. */
import { setTimeout as delay } from "node:timers/promises";
import { type CatchingUp, notCaughtUp } from "@patina/api";
import { monotonicMs } from "@patina/system";
import type { AgentDriver } from "../agent-driver.ts";

/** How long a starting agent expects a peer to connect. Without one that is ahead, it then serves its own data. */
const FIRST_PEER_MS = 2000;
const CHECK_EVERY_MS = 20;

export function catchingUpOf(driver: Pick<AgentDriver, "replica" | "agent">, deadlineMs: number): CatchingUp {
  const startedMs = monotonicMs();
  const mustWait = (): boolean =>
    !driver.replica.may("query-at-once") && (monotonicMs() < startedMs + FIRST_PEER_MS || driver.agent.isAnyPeerAhead);
  // All waiting queries share each check, which compares the versions of every writer.
  let nextCheck: Promise<boolean> | undefined;
  const mustStillWait = async (): Promise<boolean> =>
    (nextCheck ??= delay(CHECK_EVERY_MS, undefined, { ref: false }).then(() => {
      nextCheck = undefined;
      return mustWait();
    }));
  return {
    hasCaughtUp: () => driver.replica.may("serve"),
    async waitForPeers() {
      const untilMs = monotonicMs() + deadlineMs;
      if (nextCheck === undefined && !mustWait()) return;
      while (await mustStillWait()) if (monotonicMs() >= untilMs) throw notCaughtUp();
    },
  };
}
