/** Writes the registrar's fixture of 0.7.0: its state file about the containers of a real Podman, and their last inspections. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "@patina/security/testing";
import { buildRelease, CHECKOUT, Fleet, patinaIn, startPodman, startProgram, until } from "@patina/testkit";
import type { Container } from "../../../../packages/registrar/src/containers/container.ts";

const ROWS = `SELECT app || ' ' || iif(instr(tags, 'patina.failing'), 'failing', state) FROM machines ORDER BY 1`;
const SERVER = "trap 'exit 3' USR1; trap 'exit 0' TERM; while :; do /busybox sleep 0.1; done";

const release = buildRelease("e1dc80935");
const fleet = await Fleet.start({ hosts: { iad: 1 }, machines: 0, installed: release, initFlags: ["--standalone"] });
const podman = await startPodman();
const { client, socket } = fleet.host("iad-1");
const port = await freePorts(1);
const flags = ["--docker", podman.socket, "--agent", `unix:${socket}`, "--state", fleet.dir];
const registrar = startProgram(process.execPath, [patinaIn(release), "register", ...flags]);

async function run(name: string, app: string, ...more: readonly string[]): Promise<void> {
  const usual = ["-d", "--pull=never", "--network=host", "--ulimit=nofile=1000:1000", "--ulimit=nproc=1000:1000"];
  const own = [`--name=${name}`, `--label=patina.app=${app}`, `--label=patina.port=${port}`, ...more];
  await podman.run("run", ...usual, ...own, "localhost/tiny", "/busybox", "sh", "-c", SERVER);
}

async function untilRows(...rows: readonly string[]): Promise<void> {
  let seen = "";
  await until(
    () => `${rows.join()}: ${seen}`,
    async () => (seen = (await client.query(ROWS)).rows.flat().join()) === rows.join(),
    60_000,
  );
}

try {
  await run("crashed", "shop");
  await run("replaced", "blog");
  await run("stopped", "news");
  await run("removed", "wiki", "--rm");
  await untilRows("blog started", "news started", "shop started", "wiki started");
  for (const name of ["crashed", "replaced", "removed"]) await podman.run("kill", "--signal=USR1", name);
  await podman.run("stop", "stopped");
  await untilRows("blog failing", "news stopped", "shop failing", "wiki failing");
  await run("successor", "blog");
  await untilRows("blog started", "blog stopped", "news stopped", "shop failing", "wiki failing");
  await registrar.stop("SIGTERM");

  const containers = [];
  for (const name of ["crashed", "replaced", "stopped", "successor"]) {
    const curl = ["--silent", "--unix-socket", podman.socket, `http://localhost/containers/${name}/json`];
    const { Id, Name, RestartCount, State, Config } = JSON.parse(
      (await startProgram("curl", curl).ended).stdout,
    ) as Container;
    containers.push({ Id, Name, RestartCount, State, Config: { Labels: Config?.Labels } });
  }
  const state = readFileSync(join(fleet.dir, "containers-iad-1.json"), "utf8");
  const fixture = { at: new Date().toISOString(), state, containers };
  writeFileSync(join(CHECKOUT, "packages/registrar/src/testing/e1dc80935.json"), JSON.stringify(fixture), {
    flag: "wx",
  });
} finally {
  await registrar.stop();
  await podman.stop();
  await fleet.stop();
}
