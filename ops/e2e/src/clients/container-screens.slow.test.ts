/**
 * What `status`, `explain`, the history and the dashboard say about Podman's containers when they start, fail a check,
 * crash or are stopped. With PATINA_SCREENSHOTS=DIR it also saves a picture of each view.
 */
import { join } from "node:path";
import { needs } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import {
  type Fleet,
  needsPodman,
  outputOf,
  PATINA,
  startBrowser,
  startPodman,
  startProgram,
  until,
  withoutTls,
} from "@patina/testkit";
import axe from "axe-core";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { SCHEDULED, startQuietFleet } from "../testing/fleets.ts";
import { SOON } from "../testing/workers.ts";

const PICTURES = process.env["PATINA_SCREENSHOTS"];
const CRASH = "failing: the container exited with status 3";
const CELLS_OFF_SCREEN = `[...document.querySelectorAll("table:has(.reason) td")].filter((it) => it.getBoundingClientRect().right > innerWidth).length`;

let fleet: Fleet;
let podman: Awaited<ReturnType<typeof startPodman>>;
let registrar: ReturnType<typeof startProgram>;

/** The container passes its check while it has the file `up`. It exits with 3 on SIGUSR1, and with 0 on SIGTERM. */
async function run(name: string, isUp: boolean, ...labels: string[]): Promise<void> {
  const port = await freePorts(1);
  const ownLabels = [`patina.app=${name.split("-")[0]}`, `patina.port=${port}`, "patina.check=http:/up", ...labels];
  const flags = ["-d", "--pull=never", "--network=host", "--ulimit=nofile=1000:1000", "--ulimit=nproc=1000:1000"];
  const script = `trap "exit 3" USR1; trap "exit 0" TERM; ${isUp ? "echo > up;" : ""} /busybox httpd -f -p ${fleet.host("iad-1").ip}:${port} & wait`;
  await podman.run(
    "run",
    ...flags,
    `--name=${name}`,
    ...ownLabels.map((it) => `--label=${it}`),
    "localhost/tiny",
    "/busybox",
    "sh",
    "-c",
    script,
  );
}

const screen =
  (...args: string[]) =>
  async (): Promise<string> =>
    (await fleet.patina(...args)).stdout;

describe("with Podman", needsPodman(), () => {
  beforeAll(async () => {
    fleet = await startQuietFleet(
      { iad: 1 },
      { ...SCHEDULED, "api.anonymous": "read" },
      { initFlags: ["--standalone"] },
    );
    podman = await startPodman();
    const flags = ["--agent", `unix:${fleet.host("iad-1").socket}`, "--state", join(fleet.dir, "registrar")];
    registrar = startProgram(process.execPath, [PATINA, "register", ...flags, "--docker", podman.socket]);
    await until("the registrar runs", async () => registrar.output().includes("registering for iad-1"));
  }, 120_000);

  afterAll(async () => {
    await registrar.stop();
    await podman.stop();
    await fleet.stop();
  }, 120_000);

  test("a deploy's starting container raises no warning, and a user's metadata stays", async () => {
    await run("shop-1", true, "patina.meta.patina_image=shop:1");
    await expect.poll(screen("apps", "explain", "shop"), SOON).toMatch(/^shop has 1 endpoint[^]* shop-1 +shop:1 /);
    await run("shop-2", false);
    await expect
      .poll(screen("status"), SOON)
      .toMatch(/^note +1 app is starting .*\(1 of 2 healthy in iad, starting on iad-1\)/);
    expect((await fleet.patina("status", "--fail-on", "warning")).status).toBe(0);
    expect(await fleet.host("iad-1").metric("patina_machines", '"failing"')).toBe(1);
    const explained = await outputOf(fleet.patina("apps", "explain", "shop"));
    expect(explained).toMatch(/shop-2 +localhost\/tiny:latest +\S+ +starting: it has not passed its checks yet/);
    expect(explained).not.toContain("failing");

    await podman.run("exec", "shop-2", "/busybox", "touch", "up");
    await expect.poll(screen("apps", "explain", "shop"), SOON).toMatch(/^shop has 2 endpoints/);
    await podman.run("exec", "shop-2", "/busybox", "rm", "up");
    await expect
      .poll(screen("apps", "history", "shop"), SOON)
      .toMatch(/shop-2 .* failing: check \S+ fails .*\n.*shop-2 .* healthy .*\n.*shop-2 .* starting: /);
  });

  test("a crash is one warning with the container's name, and a stop shows its status", async () => {
    for (const name of ["cart-1", "mail-1"]) await run(name, true, `PODMAN_SYSTEMD_UNIT=${name}.service`);
    await expect.poll(screen("apps", "list"), SOON).toMatch(/cart +iad +healthy\nmail +iad +healthy/);
    await podman.run("stop", "mail-1");
    await expect
      .poll(screen("apps", "explain", "mail"), SOON)
      .toMatch(/mail-1 .* stopped: the container (was stopped, and )?exited with status 0/);
    expect(await screen("apps", "explain", "mail")()).not.toContain("undo");

    await podman.run("exec", "cart-1", "/busybox", "kill", "-USR1", "1").catch(() => undefined); // The exit may end `exec`.
    await expect.poll(screen("apps", "list"), SOON).toMatch(`down: in iad, cart-1 on iad-1 is ${CRASH}`);
    await fleet.skip({ seconds: 20 });
    await expect.poll(screen("status", "-o", "json"), SOON).toMatch(/"failing-apps"[^]*"down-apps"/);
    expect((await screen("status")()).match(/^warning.*/gm)).toEqual([
      `warning  1 app is down: cart (in iad, cart-1 on iad-1 is ${CRASH})`,
    ]);
    expect(await screen("apps", "list")()).toMatch(/^cart +iad +down/m);
    expect(await screen("apps", "history", "cart")()).toContain(CRASH);
    expect(await screen("apps", "explain", "cart")()).toContain(
      "Find out why the unit cart-1.service is failing on iad-1",
    );
  });

  test("the dashboard uses the same words, and does not blame the region", needs("chromium"), async () => {
    await podman.run("stop", "shop-2");
    await run("shop-3", false);
    const browser = await startBrowser();
    onTestFinished(async () => browser.close());
    const page = await browser.newPage();
    const views = [
      [
        "overview",
        "",
        /^1 app is down[^]*cart-1 on iad-1 is failing(?![^]*Possible causes)[^]*Regions healthy\s+1 of 1/,
      ],
      [
        "crashed",
        "apps/cart",
        /cart-1\s+localhost\/tiny:latest[^]*failing[^]*status 3[^]*History[^]*failing\s+the container exited/,
      ],
      [
        "deploy",
        "apps/shop",
        /1 machine is starting[^]*shop-3[^]*starting[^]*shop-1[^]*healthy[^]*shop-2[^]*stopped[^]*status 0[^]*Recorded/,
      ],
      [
        "worker",
        "regions/iad/workers/iad-1",
        /iad-1 has 1 failing machine[^]*cart-1[^]*failing[^]*starting[^]*healthy[^]*stopped/,
      ],
    ] as const;
    for (const [name, path, wanted] of views) {
      await page.goto(`${withoutTls(fleet.host("iad-1").api)}/ui/${path}`);
      await expect.poll(async () => page.innerText("main"), SOON).toMatch(wanted);
      for (const width of [1280, 390]) {
        await page.setViewportSize({ width, height: 844 });
        if (PICTURES !== undefined)
          await page.screenshot({ path: join(PICTURES, `containers-${name}-${width}.png`), fullPage: true });
        expect.soft(await page.evaluate(CELLS_OFF_SCREEN), `${name} at ${width}`).toBe(0);
      }
      await page.evaluate(axe.source);
      expect.soft(await page.evaluate("axe.run().then((it) => it.violations.map(({ id }) => id))"), name).toEqual([]);
    }
  });
});
