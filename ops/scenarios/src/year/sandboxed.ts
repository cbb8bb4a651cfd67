/** Plays one year in the sandbox that the real network needs. */
import { writeFileSync } from "node:fs";
import { messageOf } from "@patina/base";
import { playInSandbox, scheduleHostsTogether } from "@patina/testkit";
import { Report } from "../runner/report.ts";
import { playYear, type YearOrder } from "./year.ts";

/** This gives a session about nine times the usual share of busy cores: one for each host, and one for the checks. */
const FLEET_NICENESS = -10;

/** The hosts and the checks share a session, which would otherwise get no more CPU time than the object store's. */
function raiseFleetShare(say: (line: string) => void): void {
  try {
    writeFileSync("/proc/self/autogroup", String(FLEET_NICENESS));
  } catch (thrown) {
    say(`cannot raise the priority of the fleet, so other programs may delay it: ${messageOf(thrown)}`);
  }
}

const order = JSON.parse(process.argv[2] ?? "") as YearOrder;

await playInSandbox(`year ${order.seed}: ${order.episodes.length} episodes`, async (under) => {
  const { say } = new Report();
  scheduleHostsTogether();
  raiseFleetShare(say);
  const breaks = await playYear(order, under, say);
  for (const line of breaks) say(`FAILED  ${line}`);
  if (breaks.length > 0) process.exit(1);
});
