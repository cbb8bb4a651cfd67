/** Plays one year in the sandbox that the real network needs. */
import { writeFileSync } from "node:fs";
import { messageOf } from "@patina/base";
import { playInSandbox } from "@patina/testkit";
import { Report } from "../runner/report.js";
import { playYear, type YearOrder } from "./year.js";

/** This gives a session about four times the usual share of busy cores. */
const CLIENTS_NICENESS = -6;

/**
 * Linux divides busy cores equally among sessions, and each agent has its own session. This process plays all clients
 * and the operator, so with one agent's share, it would send its writes late and then blame the fleet for the delay.
 */
function raiseClientsShare(say: (line: string) => void): void {
  try {
    writeFileSync("/proc/self/autogroup", String(CLIENTS_NICENESS));
  } catch (thrown) {
    say(`cannot raise the priority of the checks, so busy cores may delay them: ${messageOf(thrown)}`);
  }
}

const order = JSON.parse(process.argv[2] ?? "") as YearOrder;

await playInSandbox(`year ${order.seed}: ${order.episodes.length} episodes`, async (under) => {
  const { say } = new Report();
  raiseClientsShare(say);
  const breaks = await playYear(order, under, say);
  for (const line of breaks) say(`FAILED  ${line}`);
  if (breaks.length > 0) process.exit(1);
});
