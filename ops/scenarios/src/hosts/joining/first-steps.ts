/**
 * Runs inside a sandbox: follows the second half of the first steps on three bare hosts. The sandbox has neither SSH nor systemd, so
 * `BareFleet` does the work of `deliver` and `systemctl`.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { must } from "@patina/base";
import { expectThat, manualBlocks, manualText, playInSandbox, runCommand, Runbook, until } from "@patina/testkit";
import { BareFleet, say, WITHIN_MS } from "./bare-fleet.js";

const SECTION = "first-steps#A fleet on your hosts";
const [IAD, FRA] = ["iad-1.internal", "fra-1.internal"];
const STORE = "file:///var/lib/patina-checkpoints";
const GREETING = "hello from fra";
const WEB_SERVER = `require("node:http").createServer((_, response) => response.end("${GREETING}")).listen(9000)`;

await playInSandbox("first-steps: three bare hosts become a fleet with a proxy", async (dir) => {
  const fleet = new BareFleet(dir, ["global-1.internal", IAD, FRA]);
  const page = new Runbook(`../guide/${SECTION}`, async (...args) => fleet.attempt(...args));
  await createFleet(fleet, page);
  await registerService(fleet, page);
  await startProxy(fleet, page);
  await fleet.patina(...argumentsOf(page, "checkpoint create"));
  const restored = await fleet.patina(...argumentsOf(page, "region restore"));
  expectThat(/machines 1\b/.test(restored), `the checkpoint has the machine: ${restored}`);
  expectThat(page.left.length === 0, `commands are left: ${page.left.join("; ")}`);
  say("ok: the first steps work as printed");
});

async function createFleet(fleet: BareFleet, page: Runbook): Promise<void> {
  await fleet.patina(...argumentsOf(page, "fleet init"));
  page.take("deliver()");
  while (page.left[0]?.endsWith("| deliver"))
    await fleet.deliver(await fleet.patina(...argumentsOf(page, "fleet add")));
  const [name = "", value = ""] = page.take("export ").slice("export ".length).split("=");
  fleet.env[name] = value.replace("$PWD", resolve());
  await fleet.patina(...argumentsOf(page, "context add"));
  await fleet.eventually(argumentsOf(page, "status"), /(1 of 1[^]*){3}/);
}

async function registerService(fleet: BareFleet, page: Runbook): Promise<void> {
  fleet.startOn(FRA, process.execPath, "-e", WEB_SERVER);
  writeOn(fleet, FRA, "/etc/patina/services/hello.toml", manualBlocks(SECTION, "toml")[0]);
  fleet.startOn(FRA, ...fleet.program, ...argumentsOf(page, "register"));
  await fleet.eventually(argumentsOf(page, "apps resolve"), /started +fra-1/);
}

async function startProxy(fleet: BareFleet, page: Runbook): Promise<void> {
  writeOn(fleet, IAD, "/etc/patina/iad.local.toml", manualBlocks(SECTION, "toml")[1]);
  writeOn(fleet, IAD, "/etc/patina/haproxy.cfg", manualBlocks(SECTION, "haproxy")[0]);
  page.take("systemctl restart patina-regional@iad");
  await fleet.restart(IAD, "iad");
  const proxy = fleet.startOn(IAD, ...page.take("haproxy ").split(" "));
  const [curl = "", ...args] = page.take("curl ").split(" ");
  const isServed = async (): Promise<boolean> => (await runCommand(curl, args, { no_proxy: "*" })).stdout === GREETING;
  await until(() => `the proxy reaches the service: ${proxy.output()}`, isServed, WITHIN_MS);
}

function argumentsOf(page: Runbook, expected: string): string[] {
  const command = page.take(`patina ${expected}`).replace(" | deliver", "").replace('"$STORE"', STORE);
  return command.split(" ").slice(1);
}

function writeOn(fleet: BareFleet, address: string, file: string, block: string | undefined): void {
  expectThat(manualText(SECTION).includes(`\`${file}\``), `the page names ${file}`);
  const path = fleet.host(address).path(file);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, must(block, `a block for ${file}`));
}
