/** Takes stamps from the future out of a cluster, and checks that none is left. */
import { EXIT, hlcToMs } from "@patina/base";
import { type Fleet, type Host, outputOf } from "@patina/testkit";
import { expect } from "vitest";
import { expectFinding } from "./restores.ts";
import { expectPassing, SOON } from "./workers.ts";

const FINDING = "stamps from the future";

export async function aheadMsAt(fleet: Fleet, { client }: Host): Promise<number> {
  const { rows } = await client.query("SELECT CAST(max(hlc) AS TEXT) FROM _patina_origins");
  return hlcToMs(BigInt(String(rows[0]?.[0]))) - fleet.nowMs();
}

/** Runs the command that `status` prints. */
export async function applyRemedy(fleet: Fleet, host: Host): Promise<void> {
  await expectFinding(host, FINDING);
  const { status, stdout } = await fleet.patina("status");
  expect([status, stdout]).toEqual([EXIT.findings, expect.stringContaining(FINDING)]);
  await outputOf(fleet.patina(...(/`patina (region restore [^`]+)`/.exec(stdout)?.[1] ?? "").split(" ")));
}

export async function expectHealed(fleet: Fleet, worker: Host): Promise<void> {
  await fleet.machines.start(["web", `app-${fleet.machines.running().length}`].map((app) => ({ app, worker })));
  await outputOf(fleet.patina("verify", "--all", "--within", "60"));
  for (const host of fleet.hosts()) {
    await expectPassing(
      host,
      fleet.machines.running("web").map(({ id }) => id),
    );
    expect(await aheadMsAt(fleet, host), host.name).toBeLessThan(1000);
  }
  await expect.poll(async () => outputOf(fleet.patina("status")), { ...SOON, interval: 3000 }).toBeDefined();
}
