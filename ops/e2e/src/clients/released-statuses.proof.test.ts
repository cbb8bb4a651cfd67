/** Machines' statuses while agents, registrars and commands of 0.6.0 run beside those of this release. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { API } from "@patina/contract";
import { buildRelease, needsRelease, PATINA, startProgram } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.js";
import { SOON } from "../testing/workers.js";

const RELEASE = "467b11b62";

test(
  "each mixture explains a machine, and no upgrade or downgrade invents a change",
  { ...needsRelease(RELEASE), timeout: 300_000 },
  async () => {
    const release = buildRelease(RELEASE);
    const fleet = await startQuietFleet({ iad: 1 }, { "global.standalone": true }, { release });
    onTestFinished(async () => fleet.stop());
    const host = fleet.host("iad-1");
    const files = join(fleet.dir, "files");
    mkdirSync(files);
    const services = [
      { id: "up", name: "web", port: 1 },
      { id: "new", name: "web", port: 2, check: { ttl: "1h" } },
    ];
    writeFileSync(join(files, "web.json"), JSON.stringify(services));
    const register = (program: string) => {
      const flags = ["--agent", `unix:${host.socket}`, "--state", join(fleet.dir, "registrar"), "--services", files];
      const registrar = startProgram(process.execPath, [program, "register", ...flags]);
      onTestFinished(async () => registrar.stop());
      return registrar;
    };
    const explained = async () => (await fleet.patina("apps", "explain", "web")).stdout;
    const changes = async () => (await host.client.history("web", {})).changes.map(({ change }) => change).sort();

    const registrar = register(PATINA);
    await expect.poll(explained, SOON).toMatch(/^web has 1 endpoint[^]*file\/new +\S+ +check \S+ has not passed/);
    await expect.poll(changes, SOON).toEqual(["started", "stopped"]);
    expect(JSON.stringify(await host.client.call(API.getEndpoints, { path: { app: "web" } }))).not.toContain("patina_");

    await host.upgrade();
    await expect.poll(explained, SOON).toMatch(/file\/new +\S+ +starting: /);
    await expect.poll(changes, SOON).toEqual(["started", "stopped"]);

    await registrar.stop();
    register(join(release, "ops/cli/bin/patina.js"));
    await expect.poll(explained, SOON).toMatch(/file\/new +\S+ +failing: check \S+ has not passed/);
    await expect.poll(changes, SOON).toEqual(["started", "stopped", "stopped"]);

    await host.downgrade(release);
    await expect.poll(changes, SOON).toEqual(["moved", "started", "stopped"]);
  },
);
