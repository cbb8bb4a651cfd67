/** Rolls a region back under systemd's units, while a proxy and every name server are being asked. */
import { must } from "@patina/base";
import { expect } from "vitest";
import type { DebianSite } from "./debian-site.ts";

/** Asks each of the hosts in its arguments for `hello`, without retries, and prints a line for each answer. */
const LOOKUPS = `import { lookup, Resolver } from "node:dns/promises";
import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
for (const host of process.argv.slice(2)) void ask(host, await lookup(host + ".internal"));
async function ask(host, { address }) {
  while (existsSync("resolving")) {
    const resolver = new Resolver({ timeout: 5000, tries: 1 });
    resolver.setServers([address + ":8600"]);
    console.log(await resolver.resolveSrv("hello.patina.internal").then(() => "ok", ({ code }) => host + " " + code));
    await delay(50);
  }
}`;

/** `workers` are those of all regions. No request and no query may fail, and no unit may restart. */
export async function expectSmoothRollback(
  site: DebianSite,
  { region, workers, proxy }: { readonly region: string; readonly workers: readonly string[]; readonly proxy: string },
): Promise<void> {
  const runsOfUnits = async (): Promise<string[]> =>
    Promise.all(workers.map(async (it) => site.host(it).run("systemctl show -p InvocationID 'patina-*' | sort")));
  const before = await runsOfUnits();
  const created = await site.eventually(`patina checkpoint create --region ${region}`);
  const checkpoint = must(/g\d+-\S+-base-\w+/.exec(created)?.[0], `a checkpoint in ${created}`);
  await site.run(`patina exec --region ${region} "INSERT INTO machines (id, app) VALUES ('mistake', 'shop')"`);
  await site.run("cat >lookups.mjs && touch resolving", LOOKUPS);
  const resolving = site.attempt(`/usr/lib/patina/current/node lookups.mjs ${workers.join(" ")}`);
  await site.expectNoFailedRequest(proxy, async () => {
    const printed = await site.run(`patina region rollback --region ${region} --to ${checkpoint} --yes 2>&1`);
    console.log(printed);
    const saved = `--region ${region} --rollback ${/started generation (\d+)/.exec(printed)?.[1]}`;
    expect(await site.run(`patina salvage list ${saved}`)).toContain("machines");
    await site.run(`patina salvage dismiss ${saved}`);
    await site.eventually("patina verify --all");
    await site.eventually("patina status");
  });
  await site.run("rm resolving");
  const { stdout, stderr } = await resolving;
  expect(new Set(stdout.trim().split("\n")), stderr).toEqual(new Set(["ok"]));
  expect(await site.run(`patina query --region ${region} "SELECT id FROM machines"`)).not.toContain("mistake");
  expect(await runsOfUnits()).toEqual(before);
}
