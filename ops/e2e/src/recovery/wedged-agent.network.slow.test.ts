/** The runbook for a blocked agent. A debugger starts the endless loop, and its fixed port needs a host with a network of its own. */
import { spawn } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { CHECKOUT, Fleet, type Host, needsRealNetwork, Runbook, THREE_HOSTS, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { expectRequestsServed } from "../testing/recovered.ts";
import { WITHIN_MS } from "../testing/replicas.ts";
import { expectRows } from "../testing/restores.ts";

async function block({ within, pid }: Host): Promise<void> {
  const [program = "", ...args] = within.concat(process.execPath, "inspect", "-p", String(pid));
  const child = spawn(program, args, { stdio: ["pipe", "pipe", "ignore"] });
  onTestFinished(() => void child.kill());
  let printed = "";
  child.stdout.on("data", (text) => (printed += String(text)));
  await until("the debugger has reached the agent", () => printed.includes("debug>"), WITHIN_MS);
  child.stdin.write('exec("setImmediate(function endless() { for (;;); })")\n');
}

test(
  "a blocked agent ends with a record of its calls, starts again, and loses no write",
  needsRealNetwork("haproxy"),
  async () => {
    const settings = () => ({ "watchdog.abort_after_ms": 10_000 });
    const fleet = await Fleet.start({ ...THREE_HOSTS, network: "real", settings });
    onTestFinished(async () => fleet.stop());
    const wedged = fleet.host("iad-2");
    await fleet.machines.spread("web", 1, [wedged]);
    await block(wedged);
    await until("the agent has ended", () => wedged.failures.length > 0, WITHIN_MS);
    const [, record = ""] = /^the main thread was blocked .* the record is (.*)$/m.exec(wedged.log()) ?? [];
    expect((JSON.parse(readFileSync(record, "utf8")) as { stack: string[] }).stack.join()).toContain("endless");
    await fleet.machines.spread("web", 1, [fleet.host("iad-1")]);
    await wedged.ready();
    await expectRows(fleet, "iad");
    expect(new Runbook("wedged-agent", fleet.patina).left).toEqual([]);
    await expectRequestsServed(fleet, wedged);
  },
);

test("every other runbook is followed by the test of its name", () => {
  const tests = readFileSync(new URL("runbooks.proof.test.ts", import.meta.url), "utf8");
  const pages = readdirSync(join(CHECKOUT, "ops/runbooks")).map((file) => file.replace(".md", ""));
  // These have a file of their name.
  expect(pages.filter((name) => !tests.includes(`test("${name}"`))).toEqual(["lost-everything", "wedged-agent"]);
});
