/**
 * Runs inside a sandbox: sets up the machines, and follows the runbooks given as arguments, one after another. The last argument
 * is an empty directory. Exits with 1 at the first runbook that does not keep its promises, since the next one needs a region
 * that works.
 */
import { messageOf, must } from "@patina/base";
import { systemNow } from "@patina/system";
import { ExpectationFailed, Runbook, seconds } from "@patina/testkit";
import { Deployment } from "./deployment.js";
import { RUNBOOKS } from "./list.js";

const INTERRUPTED = 130;

// The kernel ignores signals to the first process of a namespace unless it handles them.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(INTERRUPTED));
process.stdin.on("end", () => process.exit(INTERRUPTED)).resume();

const names = process.argv.slice(2, -1);
const startMs = systemNow().monotonicMs;
const say = (step: string): void => {
  process.stdout.write(`  ${seconds(systemNow().monotonicMs - startMs).padStart(7)}  ${step}\n`);
};

process.stdout.write("runbooks: followed on separate machines\n");
let name = "setup";
try {
  const deployment = await Deployment.create(must(process.argv.at(-1), "an empty directory"));
  await deployment.start("global", "iad", "fra");
  say("all agents are ready");
  for (const runbook of RUNBOOKS.filter((each) => names.includes(each.name))) {
    ({ name } = runbook);
    const page = new Runbook(name, deployment.patina);
    await runbook.follow({ deployment, page, say: (step) => say(`${name}: ${step}`) });
    if (page.left.length > 0) throw new ExpectationFailed(`the page has further commands: ${page.left.join("; ")}`);
    say(`${name}: ok: ${runbook.title}`);
  }
  name = "after all runbooks";
  await deployment.waitUntilFaultless();
  process.exit(0);
} catch (thrown) {
  const why =
    thrown instanceof ExpectationFailed
      ? thrown.message
      : thrown instanceof Error
        ? (thrown.stack ?? "")
        : messageOf(thrown);
  process.stdout.write(`  FAILED  ${name}: ${why}\n`);
  process.exit(1);
}
