/** A fleet that is installed by hand: the examples of `infra/config`, the units' commands, `patina tls`, and a fleet file. */
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PatinaClient } from "@patina/api/client";
import { must } from "@patina/base";
import { actAsOperator, type Host, needsRealNetwork } from "@patina/testkit";
import { expect, test } from "vitest";
import { AsPrinted } from "../testing/as-printed.ts";
import { configureExample } from "../testing/example-config.ts";
import { startOverHttp } from "../testing/fleets.ts";
import { WITHIN_MS } from "../testing/replicas.ts";

const gossipOf = ({ name }: Host): string => `${name}.internal:7946`;
const apiOf = ({ name }: Host): string => `https://${name}.internal:8080`;

async function install(site: AsPrinted, host: Host): Promise<void> {
  const { cluster, name, role } = host;
  const isRouter = role === "global";
  await site.patina(
    "tls",
    "issue",
    "--ca",
    cluster,
    "--role",
    role,
    "--host",
    `${name}.internal`,
    "--out",
    host.tlsDir,
  );
  const [other, folder] = isRouter ? ["fra", "regions"] : ["global", "routers"];
  cpSync(join(site.home, other, "ca.crt"), join(host.etc, "tls", folder, `${other}.crt`));
  const routers = site.fleet.hosts("global").map(apiOf);
  const ofWorker = { worker: name, location: { lat: 50, lon: 8.6 }, "cluster.name": cluster, "global.apis": routers };
  const config = configureExample(role, cluster, {
    "gossip.advertise": gossipOf(host),
    "gossip.seeds": site.fleet.hosts(cluster).map(gossipOf),
    "api.advertise": apiOf(host),
    "checkpoint.store": undefined,
    ...(isRouter ? { worker: name, "dns.domain": undefined } : ofWorker),
  });
  writeFileSync(host.config, config);
  const unit = readFileSync(join(site.installed, `infra/systemd/patina-${role}${isRouter ? "" : "@"}.service`), "utf8");
  const words = must(/^ExecStart=(.*)$/m.exec(unit)?.[1], "a command in the unit")
    .split(" ")
    .map((word) =>
      word.replace("%i", cluster).replace("/usr/bin/node", process.execPath).replace("/opt/patina", site.installed),
    );
  host.command = site.on(host, ...words);
}

test(
  "the examples and units make a fleet without warnings, whose stopped clusters can be restored",
  { ...needsRealNetwork(), timeout: 360_000 },
  async () => {
    const site = await AsPrinted.start({ global: 2, fra: 2 });
    const { fleet } = site;
    const startAll = async (): Promise<void> => {
      await Promise.all(fleet.hosts().map(async (host) => startOverHttp(host)));
      await site.eventually(["verify", "--all"]);
    };
    for (const cluster of fleet.clusters) {
      await site.patina("tls", "ca", cluster, "--region", cluster);
      await site.patina(
        "tls",
        "client",
        "--ca",
        cluster,
        "--name",
        "operator",
        "--right",
        "operate",
        "--out",
        "operator",
      );
    }
    for (const host of fleet.hosts()) await install(site, host);
    const [global, fra] = fleet.clusters.map((it) =>
      fleet.hosts(it).map((host) => ({ name: host.name, api: apiOf(host) })),
    );
    // The operator has the shared store at another path than the hosts.
    const checkpoints = `file://${fleet.dir}/lib/patina-checkpoints`;
    writeFileSync(join(site.home, "fleet.json"), JSON.stringify({ checkpoints, regions: { fra }, global }));
    Object.assign(site.env, { PATINA_FLEET: "fleet.json", PATINA_IDENTITY: "operator" });
    await startAll();
    await site.patina(
      "exec",
      "--region",
      "fra",
      "INSERT INTO machines (id, app, state) VALUES ('m-1', 'hello', 'started')",
    );

    for (const [cluster, flag] of Object.entries({ fra: "--region=fra", global: "--global" })) {
      await site.eventually(["verify", "--all"]);
      await site.patina("checkpoint", "create", flag);
      await fleet.killAgents(cluster);
      await fleet.host(`${cluster}-1`).loseDisk();
      expect(await site.patina("region", "restore", flag, "--from", "latest", "--replace")).toMatch(
        /restored from .* as generation 2/,
      );
      await startAll();
      expect(fleet.host(`${cluster}-2`).log()).toContain("this node's data belongs to a generation that has ended");
      await site.eventually(["apps", "resolve", "hello"], /m-1/);
    }
    for (const host of fleet.hosts()) {
      actAsOperator(apiOf(host), host.cluster, join(site.home, "operator"));
      const readiness = async (): Promise<string> => new PatinaClient(apiOf(host)).text("/readyz");
      await expect.poll(readiness, { timeout: WITHIN_MS }).not.toContain("warnings");
    }
  },
);

test("an example configuration is changed only where it says so", () => {
  const changes = { worker: "router-2", "gossip.address": "0.0.0.0:1" };
  expect(() => configureExample("global", "global", changes)).toThrow("gossip.advertise has to be changed");
});
