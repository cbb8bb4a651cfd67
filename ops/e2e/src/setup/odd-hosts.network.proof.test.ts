/** The first steps, as printed, on hosts whose network differs from the usual one. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CEPH_PROGRAMS, startCephServer, startCompanyNetwork } from "@patina/checkpoint/testing";
import { needsRealNetwork, outputOf, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { AsPrinted, STORE } from "../testing/as-printed.ts";
import { FIRST_HOSTS, followFirstSteps } from "../testing/first-steps.ts";
import { WITHIN_MS } from "../testing/replicas.ts";

const PROGRAMS = ["haproxy", "curl"];
/** A test packs Patina and runs twenty commands, which takes minutes on busy cores. */
const SLOW = { timeout: 400_000 };

test("on hosts with only IPv6", { ...needsRealNetwork(...PROGRAMS), ...SLOW }, async () => {
  const site = await AsPrinted.start(FIRST_HOSTS, (fleet, host) => [fleet.addIpv6(host, "only")]);
  await followFirstSteps(site);
  expect(await outputOf(site.fleet.host("iad-1").run(["ip", "-4", "address", "show", "eth0"]))).toBe("");
});

test("with Debian's line for each host's own name", { ...needsRealNetwork(...PROGRAMS), ...SLOW }, async () => {
  const site = await AsPrinted.start(FIRST_HOSTS);
  for (const { dir, ip, name } of site.fleet.hosts()) {
    const names = readFileSync(join(dir, "hosts"), "utf8");
    writeFileSync(join(dir, "hosts"), names.replace(`${ip} ${name}.internal`, `127.0.1.1 ${name}.internal ${name}`));
  }
  await followFirstSteps(site);
  expect(site.fleet.host("fra-1").log()).toContain("fra-1.internal resolves to 127.0.1.1 here");
});

test(
  "with S3 behind a proxy, and a company's authority",
  { ...needsRealNetwork(...PROGRAMS, ...CEPH_PROGRAMS), ...SLOW },
  async () => {
    const site = await AsPrinted.start(FIRST_HOSTS);
    const { dir, operatorIp } = site.fleet;
    const ceph = await startCephServer(); // On the operator's loopback, which no host reaches.
    onTestFinished(ceph.stop, WITHIN_MS);
    const company = await startCompanyNetwork(ceph.endpoint, operatorIp);
    onTestFinished(company.stop);
    mkdirSync(join(dir, "etc/ssl/certs"), { recursive: true });
    writeFileSync(join(dir, "etc/ssl/certs/company.pem"), company.authority);
    for (const { etc, cluster } of site.fleet.hosts())
      for (const agent of [cluster, "global"])
        writeFileSync(join(etc, `${agent}.env`), `HTTPS_PROXY=${company.proxy}\n`);
    const own = { HTTPS_PROXY: company.proxy, NODE_EXTRA_CA_CERTS: join(dir, "etc/ssl/certs/company.pem") };
    Object.assign(site.env, own);

    await followFirstSteps(site, await ceph.newStoreUrl({ endpoint: company.endpoint }));
    expect([...company.callers]).toEqual(expect.arrayContaining(site.fleet.hosts().map(({ ip }) => ip)));
  },
);

test(
  "members of one family each join a host with both, all by name",
  { ...needsRealNetwork("curl"), ...SLOW },
  async () => {
    const site = await AsPrinted.start({ iad: 2, fra: 2 }, (fleet, host) => {
      if (host.name === "iad-2") return [fleet.addIpv6(host, "only")];
      return host.name === "fra-2" ? [host.ip] : [host.ip, fleet.addIpv6(host, "too")];
    });
    await site.patina("fleet", "init", "--region", "iad", "--region", "fra", "--checkpoints", STORE);
    for (const { name, cluster } of site.fleet.hosts())
      await site.deliver(await site.patina("fleet", "add", name, "--region", cluster, "--address", `${name}.internal`));
    for (const host of site.fleet.hosts()) {
      let members = "";
      const knowsBoth = async (): Promise<boolean> => {
        members = (await host.run(["curl", "-s", "--unix-socket", host.socket, "http://localhost/v1/members"])).stdout;
        return members.match(/"alive"/g)?.length === 2;
      };
      await until(() => `${host.name} hears its peer: ${members}`, knowsBoth, WITHIN_MS);
    }
  },
);
