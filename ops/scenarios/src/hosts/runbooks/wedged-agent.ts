/** The main thread of an agent runs an endless loop, which a debugger starts. */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { must } from "@patina/base";
import { expectThat, until } from "@patina/testkit";
import type { Agent } from "../agent.js";
import { machinesOf, startMachine, waitUntilEqual } from "../data.js";
import { waitUntilReady } from "../deployment.js";
import type { Followed } from "../followed.js";

const ABORT_AFTER_MS = 3000;
const ENDED_WITHIN_MS = 30_000;

export const wedgedAgent: Followed = {
  name: "wedged-agent",
  title: "a blocked agent ends with a record, and its unit starts it again",
  async follow({ deployment, say }) {
    const [first, wedged] = [deployment.agent("iad", 0), deployment.agent("iad", 1)];
    wedged.service.env = { PATINA__WATCHDOG__ABORT_AFTER_MS: String(ABORT_AFTER_MS) };
    await wedged.service.stop();
    wedged.service.launch();
    await waitUntilReady(wedged);
    await startMachine(wedged, "w-1", "wedged");
    await block(wedged);
    await until("standard error names the record", () => recordOf(wedged) !== undefined, ENDED_WITHIN_MS);
    say("the agent has ended");

    const record = readFileSync(wedged.host.path(must(recordOf(wedged), "a record")), "utf8");
    const { stack } = JSON.parse(record) as { stack: string[] };
    expectThat(stack.join().includes("endless"), `the record has the JavaScript calls: ${record}`);
    await startMachine(first, "w-2", "wedged");
    await waitUntilReady(wedged);
    await waitUntilEqual(deployment.agents("iad"));
    expectThat((await machinesOf(wedged, "wedged")) === "w-1:1 w-2:1", "no write is lost");
  },
};

/** The path of the record that the agent's standard error names. */
function recordOf({ host }: Agent): string | undefined {
  return /^the main thread stood still .* the record is (.*)$/m.exec(host.journal)?.[1];
}

async function block({ host, service }: Agent): Promise<void> {
  const [program, ...args] = host.command(process.execPath, "inspect", "-p", String(service.pid));
  const { stdin, stdout } = spawn(program, args, { stdio: ["pipe", "pipe", "ignore"] });
  // The pipe stays open: the debugger would end at its next output, perhaps before it has read the command.
  for await (const text of stdout.iterator({ destroyOnReturn: false })) {
    if (!String(text).includes("debug>")) continue; // It ignores commands before its prompt.
    stdin.write('exec("setImmediate(function endless() { for (;;); })")\n');
    return;
  }
  throw new Error("the debugger has not reached the agent");
}
