/**
 * A container that runs out of memory, under this computer's own Podman and Docker. The hosts of `container-life` cannot
 * limit memory where that controller belongs to cgroup v1.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { needsAll } from "@patina/base/testing";
import {
  type Engine,
  needsDocker,
  needsPodman,
  needsRealNetwork,
  PATINA,
  startDocker,
  startPodman,
} from "@patina/testkit";
import { onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { expectAgreement, expectOnDashboard, ShopViews, VIEWS_NEED } from "../testing/shop-views.ts";

const PORT = 7001;
const GROW_ON_ORDER = `echo -n big >index.html; /busybox httpd -p ${PORT}
until [ -e /own/grow ]; do /busybox sleep 0.3; done; exec /busybox tail /dev/zero`;

async function runSmallContainer(engine: Engine, dir: string, network: string): Promise<void> {
  const limits = ["--memory=32m", "--memory-swap=32m", "--ulimit=nofile=1000:1000", "--ulimit=nproc=1000:1000"];
  const labels = ["--label=patina.app=shop", `--label=patina.port=${PORT}`, "--label=patina.check=http:/"];
  const flags = ["--detach", "--pull=never", "--name=big", `--volume=${dir}:/own`, network, ...limits, ...labels];
  await engine.run("run", ...flags, "localhost/tiny", "/busybox", "sh", "-c", GROW_ON_ORDER);
}

for (const [engineName, needsEngine, startEngine, network] of [
  ["Podman", needsPodman(), startPodman, "--network=host"],
  ["Docker", needsDocker(), startDocker, `--publish=${PORT}:${PORT}`],
] as const) {
  test(`a memory kill under ${engineName}`, needsAll(needsRealNetwork(), VIEWS_NEED, needsEngine), async () => {
    const settings = { "consul.anonymous": "read", checkpoint: undefined };
    const fleet = await startQuietFleet({ iad: 1 }, settings, { network: "real", initFlags: ["--standalone"] });
    onTestFinished(async () => fleet.stop());
    const host = fleet.host("iad-1");
    const engine = await startEngine(["nsenter", `--net=${host.dir}/host.net`]);
    onTestFinished(engine.stop);
    const flags = ["--docker", engine.socket, "--agent", `unix:${host.socket}`, "--state", host.dir];
    const registrar = host.startService("containers", [process.execPath, PATINA, "register", ...flags]);
    const views = await ShopViews.open({
      ip: host.ip,
      dns: host.dns,
      consulPort: host.ports.consul,
      read: async (path) => host.client.text(path),
      env: fleet.env,
      dir: fleet.dir,
      ports: new Map([["big", PORT]]),
    });
    onTestFinished(async () => views.close());

    const own = join(fleet.dir, "big");
    mkdirSync(own);
    await runSmallContainer(engine, own, network);
    await expectAgreement(views, "the start", { serving: ["big"] });
    writeFileSync(join(own, "grow"), "");
    await engine.run("wait", "big");
    // Podman 4.3 may not set `OOMKilled`. The exit then looks like that of `podman kill`, which is no failure.
    const isTold =
      engineName === "Docker" || /true/.test(await engine.run("inspect", "-f={{.State.OOMKilled}}", "big"));
    const expected = isTold ? { serving: [], failure: /ran out of memory/ } : { serving: [] };
    await expectAgreement(views, "the memory kill", expected);
    await expectOnDashboard(views, "the memory kill", expected);
    await registrar.kill();
    registrar.launch();
    await expectAgreement(views, "the registrar's restart", expected);
  });
}
