/** Plays the rollback in the sandbox that the real network needs, and prints its figures and its verdict. */
import { playInSandbox, scheduleHostsTogether } from "@patina/testkit";
import { Report } from "../runner/report.ts";
import { problemsOf, reportOf } from "./judge.ts";
import { playRollback, type RollbackOrder } from "./play.ts";

const order = JSON.parse(process.argv[2] ?? "") as RollbackOrder;
const trouble = order.trouble === undefined ? "" : ` with the trouble ${order.trouble}`;
const title = `a rollback of ${order.rows} rows on ${order.fleet}${trouble}`;

await playInSandbox(title, async (under) => {
  const { say } = new Report();
  scheduleHostsTogether();
  const run = await playRollback(order, under, say);
  const problems = problemsOf(run);
  const text = ["", ...reportOf(run), "", ...problems.map((it) => `FAILED: ${it}`), ""].join("\n");
  await new Promise((resolve) => process.stdout.write(text, resolve));
  if (problems.length > 0) process.exit(1);
});
