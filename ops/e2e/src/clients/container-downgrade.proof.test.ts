/** The registrars of the last release and of this checkout take turns with one state directory and a real Podman. */
import { join } from "node:path";
import { needsAll } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import {
  buildRelease,
  LAST_RELEASE,
  needsPodman,
  needsRelease,
  PATINA,
  type Started,
  startPodman,
  startProgram,
} from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const SOON = { timeout: 30_000 };
const NEEDS = { ...needsAll(needsRelease(LAST_RELEASE), needsPodman()), timeout: 600_000 };
const ROWS = `SELECT app || ' ' || iif(instr(tags, 'patina.failing'), 'failing', state) FROM machines ORDER BY 1`;
/** The container exits with 3 on SIGUSR1. */
const SERVER = "trap 'exit 3' USR1; while :; do /busybox sleep 0.1; done";

test("a crash outlasts an upgrade and a downgrade, and a replaced container stays quiet", NEEDS, async () => {
  const released = join(buildRelease(LAST_RELEASE), "ops/cli/bin/patina.js");
  const fleet = await startQuietFleet({ iad: 1 }, {}, { initFlags: ["--standalone"] });
  onTestFinished(async () => fleet.stop());
  const podman = await startPodman();
  onTestFinished(podman.stop, 60_000);
  const { client, socket } = fleet.host("iad-1");
  const port = await freePorts(1);

  let registrar: Started | undefined;
  onTestFinished(async () => registrar?.stop());
  const switchTo = async (program: string): Promise<void> => {
    await registrar?.stop("SIGTERM");
    const flags = ["--docker", podman.socket, "--agent", `unix:${socket}`, "--state", fleet.dir];
    registrar = startProgram(process.execPath, [program, "register", ...flags]);
  };
  const run = async (name: string, app: string, ...flags: readonly string[]): Promise<string> => {
    const usual = ["-d", "--pull=never", "--network=host", "--ulimit=nofile=1000:1000", "--ulimit=nproc=1000:1000"];
    const own = [`--name=${name}`, `--label=patina.app=${app}`, `--label=patina.port=${port}`, ...flags];
    return podman.run("run", ...usual, ...own, "localhost/tiny", "/busybox", "sh", "-c", SERVER);
  };
  const crash = async (name: string): Promise<string> => podman.run("kill", "--signal=USR1", name);
  const expectRows = async (...rows: readonly string[]): Promise<void> => {
    await expect.poll(async () => (await client.query(ROWS)).rows.flat(), SOON).toEqual(rows);
  };

  await switchTo(released);
  for (const app of ["blog", "shop"]) await run(app, app);
  await expectRows("blog started", "shop started");
  for (const app of ["blog", "shop"]) await crash(app);
  await expectRows("blog failing", "shop failing");

  await switchTo(PATINA);
  await run("blog-2", "blog");
  await run("wiki", "wiki", "--rm");
  await expectRows("blog started", "blog stopped", "shop failing", "wiki started");
  await crash("wiki");
  await expectRows("blog started", "blog stopped", "shop failing", "wiki failing");

  await switchTo(released);
  // The new row shows that this registrar has written its own list.
  await run("news", "news");
  await expectRows("blog started", "blog stopped", "news started", "shop failing", "wiki failing");
  expect(registrar?.output()).not.toMatch(/forgotten|cannot/);
});
