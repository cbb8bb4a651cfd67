/**
 * Runs inside a sandbox: takes six agents of the first release to this one, through `report` to enforced access, and back again, one agent
 * at a time and under traffic. Then this release restores a checkpoint of the first.
 */
import { cpSync, rmSync } from "node:fs";
import { resolve } from "node:path";
import { PatinaClient } from "@patina/api";
import { must } from "@patina/base";
import { CHECKOUT, expectThat, playInSandbox, run, until } from "@patina/testkit";
import { type BalancedAgent, patinaOf, setUp } from "./agents.js";
import { Traffic } from "./traffic.js";

const WITHIN_MS = 60_000;

await playInSandbox("upgrade: from the first release to enforced access, and back", async (dir, [first = ""]) => {
  process.chdir(dir);
  run("ip", ["link", "set", "lo", "up"]);
  const { routers, region } = await setUp(first);
  const agents = region.flatMap((agent, at) => [agent, must(routers[at], "a router")]);
  await Promise.all(agents.map(async (agent) => agent.serve(first)));
  await patinaOf(
    first,
    "exec",
    "--region",
    "iad",
    "INSERT INTO machines (id, app, state) VALUES ('m-1', 'hello', 'started')",
  );
  await patinaOf(first, "verify", "--all", "--within", "30");

  const traffic = new Traffic(agents);
  const roll = async (title: string, release: string, access?: string): Promise<void> => {
    for (const agent of agents) {
      const authorities = resolve(agent.cluster === "global" ? "regions" : "routers");
      await agent.stop();
      await agent.serve(
        release,
        access === undefined ? {} : { PATINA__API__ACCESS: access, PATINA__API__AUTHORITIES: authorities },
      );
    }
    const { failures, sent } = traffic;
    expectThat(
      failures.length === 0,
      `${title}: ${failures.length} requests failed\n${failures.slice(0, 5).join("\n")}`,
    );
    process.stdout.write(`  ${title}: ${sent} requests so far, none failed\n`);
  };
  await roll("this release", CHECKOUT);
  await patinaOf(first, "apps", "resolve", "hello");
  for (const { cluster, name, host } of agents) {
    await patinaOf(
      CHECKOUT,
      "tls",
      "issue",
      "--ca",
      `ca/${cluster}`,
      "--out",
      `tls/${name}`,
      "--renew",
      "--host",
      host,
    );
  }
  cpSync("ca/global/ca.crt", "routers/global.crt");
  await roll("report", CHECKOUT, "report");
  traffic.tokens.set("iad", await patinaOf(CHECKOUT, "token", "create", "--region", "iad", "--right", "write"));
  traffic.tokens.set("global", await patinaOf(CHECKOUT, "token", "create", "--global", "--right", "read"));
  await roll("enforce", CHECKOUT, "enforce");
  for (const { api } of agents)
    expectThat((await fetch(`${api}/v1/members`)).status === 401, `${api} needs a credential`);
  await roll("open again", CHECKOUT);
  await roll("the first release again", first);
  traffic.stop();
  await until("all requests are answered", () => agents.every(({ pending }) => pending === 0), WITHIN_MS);
  await expectRows(region, traffic.written + 1);
  await patinaOf(first, "verify", "--all", "--within", "30");

  await loseAndRestore(region, first);
  await expectRows(region, traffic.written + 1);
  process.stdout.write(
    `  ok: all ${traffic.written} writes are there, also after a restore from the first release's checkpoint\n`,
  );
});

async function expectRows(region: readonly BalancedAgent[], count: number): Promise<void> {
  for (const { name, api } of region) {
    await until(
      `${name} has ${count} rows`,
      async () => {
        return (await new PatinaClient(api).query("SELECT count(*) FROM machines")).rows[0]?.[0] === count;
      },
      WITHIN_MS,
    );
  }
}

async function loseAndRestore(region: readonly BalancedAgent[], first: string): Promise<void> {
  await patinaOf(first, "checkpoint", "create", "--region", "iad");
  await Promise.all(region.map(async (agent) => agent.stop()));
  for (const { name } of region) rmSync(`data/${name}`, { recursive: true });
  await patinaOf(CHECKOUT, "region", "restore", "iad", "--from", "latest");
  await Promise.all(region.map(async (agent) => agent.serve(CHECKOUT)));
}
