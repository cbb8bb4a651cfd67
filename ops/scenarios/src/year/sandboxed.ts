/** Plays one year in the sandbox that the real network needs. */
import { playInSandbox } from "@patina/testkit";
import { Report } from "../runner/report.js";
import { playYear, type YearOrder } from "./year.js";

const order = JSON.parse(process.argv[2] ?? "") as YearOrder;

await playInSandbox(`year ${order.seed}: ${order.episodes.length} episodes`, async (under) => {
  const { say } = new Report();
  const breaks = await playYear(order, under, say);
  for (const line of breaks) say(`FAILED  ${line}`);
  if (breaks.length > 0) process.exit(1);
});
