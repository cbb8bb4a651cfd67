/** Follows the second half of the first steps on three bare hosts. They have neither SSH nor systemd, so the test does the work of both. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { must } from "@patina/base";
import { type Host, manualBlocks, manualText, Runbook, runCommand, until } from "@patina/testkit";
import { expect } from "vitest";
import { type AsPrinted, STORE } from "./as-printed.js";
import { WITHIN_MS } from "./replicas.js";

export const FIRST_HOSTS = { global: 1, iad: 1, fra: 1 };

const SECTION = "first-steps#A fleet on your hosts";
const GREETING = "hello from fra";
const WEB_SERVER = `require("node:http").createServer((_, response) => response.end("${GREETING}")).listen(9000)`;

function writeOn({ etc }: Host, file: string, block: string | undefined): void {
  expect(manualText(SECTION)).toContain(`\`/etc/patina/${file}\``);
  mkdirSync(dirname(join(etc, file)), { recursive: true });
  writeFileSync(join(etc, file), must(block, `a block for ${file}`));
}

export async function followFirstSteps(site: AsPrinted, store = STORE): Promise<void> {
  const [iad, fra] = [site.fleet.host("iad-1"), site.fleet.host("fra-1")];
  const page = new Runbook(`../guide/${SECTION}`, site.attempt);
  const next = (command: string): string[] =>
    page.take(`patina ${command}`).replace(" | deliver", "").replace('"$STORE"', store).split(" ").slice(1);

  await site.patina(...next("fleet init"));
  page.take("deliver()");
  while (page.left[0]?.endsWith("| deliver")) await site.deliver(await site.patina(...next("fleet add")));
  const [, name = "", value = ""] = page.take("export ").split(/[ =]/);
  site.env[name] = value.replace("$PWD", site.home);
  await site.patina(...next("context prod"));
  await site.eventually(next("status"), /(1 of 1[^]*){3}/);

  fra.startService("web", [process.execPath, "-e", WEB_SERVER]);
  writeOn(fra, "services/hello.toml", manualBlocks(SECTION, "toml")[0]);
  fra.startService("registrar", site.on(fra, ...site.program, ...next("register")));
  await site.eventually(next("apps resolve"), /started +fra-1/);

  writeOn(iad, "iad.local.toml", manualBlocks(SECTION, "toml")[1]);
  writeOn(iad, "haproxy.cfg", manualBlocks(SECTION, "haproxy")[0]);
  page.take("systemctl restart patina-regional@iad");
  await iad.stop();
  await site.startAgent(iad, site.on(iad, ...site.program, "agent", "--config", "/etc/patina/iad.toml"));
  const proxy = iad.startService("proxy", site.on(iad, ...page.take("haproxy ").split(" ")));
  const [curl = "", ...args] = page.take("curl ").split(" ");
  const isServed = async (): Promise<boolean> => (await runCommand(curl, args, { no_proxy: "*" })).stdout === GREETING;
  await until(() => `the proxy reaches the service: ${proxy.log()}`, isServed, WITHIN_MS);

  await site.patina(...next("checkpoint create"));
  expect(await site.patina(...next("region restore"))).toMatch(/machines 1\b/);
  expect([page.left, iad.failures, fra.failures]).toEqual([[], [], []]);
}
