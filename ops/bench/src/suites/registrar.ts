/** What HTTP checks cost the registrar, and how long after its start they all pass. They run every three seconds. */
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Fleet, type Host, NO_CHECKPOINTS, PATINA, until } from "@patina/testkit";
import { costOf } from "../meters/cost.ts";
import { type Figure, figure } from "../report.ts";
import { usersRegion } from "../subjects/users-region.ts";
import type { Suite } from "./suite.ts";

const PASS_WITHIN_MS = 120_000;

export const registrarSuite: Suite = async ({ dir, isQuick }) => {
  const fleet = await Fleet.start(usersRegion(1, NO_CHECKPOINTS));
  try {
    const figures: Figure[] = [];
    for (const count of [100, 1000])
      figures.push(...(await measure(fleet.host("iad-1"), join(dir, String(count)), count, isQuick ? 12_000 : 60_000)));
    return figures;
  } finally {
    await fleet.stop();
  }
};

async function measure(host: Host, dir: string, count: number, forMs: number): Promise<Figure[]> {
  let probes = 0;
  const server = createServer((_request, response) => response.end(String(++probes)));
  await once(server.listen({ host: host.ip, port: 0, backlog: 2 * count }), "listening");
  const { port } = server.address() as AddressInfo;
  const services = Array.from(
    { length: count },
    (_, at) => `[[services]]\nname = "app-${at}"\nport = ${port}\ncheck = { http = "/" }\n`,
  );
  mkdirSync(join(dir, "services"), { recursive: true });
  writeFileSync(join(dir, "services/all.toml"), services.join(""));
  await host.client.transact(["DELETE FROM machines"]);
  const passing = async (): Promise<number> =>
    Number((await host.client.query("SELECT count(*) FROM machines WHERE state = 'started'")).rows[0]?.[0]);

  const beganMs = performance.now();
  const flags = ["--services", join(dir, "services"), "--state", dir, "--agent", `unix:${host.socket}`];
  const registrar = host.startService(`checks-${count}`, [process.execPath, PATINA, "register", ...flags]);
  try {
    await until(`${count} checks pass`, async () => (await passing()) === count, PASS_WITHIN_MS);
    const secondsToPass = (performance.now() - beganMs) / 1000;
    probes = 0;
    const { cpuMs, seconds, rssMib } = await costOf([registrar.pid], async () => delay(forMs));
    const of = (name: string, unit: string, value: number): Figure =>
      figure({ name: `${count} HTTP checks: ${name}`, unit, values: [value] });
    return [
      of("time until all pass", "s", secondsToPass),
      of("processor", "% of a core", cpuMs / seconds / 10),
      of("memory", "MiB", rssMib),
      of("rate", "probes/s", probes / seconds),
      of("passing at the end", "machines", await passing()),
    ];
  } finally {
    await registrar.kill();
    server.close().closeAllConnections();
  }
}
